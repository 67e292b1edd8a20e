using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;

namespace Orleans.Raft.Admin;

/// <summary>
/// Connects the routes to ASP.NET Core. Every request passes the same steps here: access, logging, the route's own code,
/// and the translation of its result or exception.
/// </summary>
internal sealed partial class AdminEndpoints(AdminAccess access, Func<AdminSilo?> findSilo, ILogger logger)
{
    private const string Api = "/api/v1/";

    /// <summary>The routes of all topics.</summary>
    public static IReadOnlyList<AdminRoute> All { get; } =
    [
        .. typeof(IAdminRoutes)
            .Assembly.GetTypes()
            .Where(type => type.IsClass && type.IsAssignableTo(typeof(IAdminRoutes)))
            .SelectMany(type => ((IAdminRoutes)Activator.CreateInstance(type)!).Routes),
    ];

    public static IEndpointConventionBuilder Map(
        IEndpointRouteBuilder endpoints,
        string prefix,
        RaftAdminOptions options,
        Func<AdminSilo?> findSilo,
        ILogger? logger = null,
        bool canAuthorize = true
    )
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var services = endpoints.ServiceProvider;
        if (canAuthorize)
        {
            RequirePolicies(services, options);
        }

        logger ??= services.GetRequiredService<ILogger<AdminServer>>();
        var admin = new AdminEndpoints(new AdminAccess(options, canAuthorize), findSilo, logger);
        var group = endpoints.MapGroup(prefix.TrimEnd('/'));
        foreach (var routes in All.GroupBy(route => route.Pattern))
        {
            group.Map(Api + routes.Key, context => admin.GuardAsync(context, () => admin.CallAsync(context, routes)));
        }

        group.Map("/api/{**rest}", context => admin.GuardAsync(context, () => admin.CallAsync(context, [])));
        foreach (var file in ConsoleFile.All)
        {
            group.MapMethods(file.Route, [HttpMethods.Get, HttpMethods.Head], context =>
                admin.GuardAsync(context, () => admin.SendAsync(context, file))
            );
        }

        return group.ExcludeFromDescription();
    }

    private static void RequirePolicies(IServiceProvider services, RaftAdminOptions options)
    {
        foreach (var (name, policy, _) in options.Policies())
        {
            if (services.GetService<IAuthorizationPolicyProvider>()?.GetPolicyAsync(policy).Result is null)
            {
                throw new OrleansConfigurationException(
                    $"RaftAdminOptions.{name} is '{policy}', and the application has no such policy. Add it with "
                        + "AddAuthorization."
                );
            }
        }
    }

    private async Task GuardAsync(HttpContext context, Func<Task> answer)
    {
        var headers = context.Response.Headers;
        headers.CacheControl = "no-store";
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy =
            "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
        try
        {
            await answer();
        }
        catch (Exception exception) when (!context.Response.HasStarted)
        {
            var method = context.Request.Method;
            var path = context.Request.Path.ToUriComponent();
            var problem = AdminProblem.Of(exception, isChange: !HttpMethods.IsGet(method));
            if (problem.Status == StatusCodes.Status401Unauthorized)
            {
                headers.WWWAuthenticate = "Bearer";
            }
            else if (problem.Status == StatusCodes.Status500InternalServerError)
            {
                LogUnexpected(exception, method, path);
            }

            await problem.WriteAsync(context.Response);
        }
    }

    // The files hold no data. With tokens they are open, because the page has to ask for the token.
    private async Task SendAsync(HttpContext context, ConsoleFile file)
    {
        var caller = await access.IdentifyAsync(context);
        if (access.HasTokens || AdminAccess.FindRejection(caller, AdminRights.View) is not { } rejection)
        {
            await file.SendAsync(context);
        }
        else if (caller.IsKnown || !await access.TryChallengeAsync(context))
        {
            throw rejection;
        }
    }

    private async Task CallAsync(HttpContext context, IEnumerable<AdminRoute> routes)
    {
        var request = context.Request;
        var method = HttpMethods.IsHead(request.Method) ? HttpMethods.Get : request.Method;
        var route = routes.FirstOrDefault(route => HttpMethods.Equals(route.Method, method));
        var target = request.Path.ToUriComponent() + request.QueryString.ToUriComponent();
        var caller = await AdmitAsync(context, route?.Needs ?? AdminRights.View, target);
        if (route is null)
        {
            var allowed = string.Join(", ", routes.Select(other => other.Method));
            context.Response.Headers.Allow = allowed;
            throw allowed.Length > 0
                ? new AdminException(405, $"This route accepts only {allowed}.")
                : new AdminException(404, "There is no such route. This silo serves version 1 of the API, at api/v1.");
        }

        var body = route.StreamsBody ? [] : await AdminCall.ReadBodyAsync(request);
        var silo = findSilo() ?? throw new AdminException(503, "No silo is running in this process.");
        if (route.Needs != AdminRights.View)
        {
            LogRequested(caller.Name, route.Method, target, body.ToJsonString());
        }

        if (route.Needs.HasFlag(AdminRights.Change))
        {
            context.Response.OnCompleted(() =>
            {
                LogAnswered(route.Method, target, context.Response.StatusCode);
                return Task.CompletedTask;
            });
        }

        await WriteAsync(context, await route.AnswerAsync(new AdminCall(context, caller, silo, body)));
    }

    private async Task<Caller> AdmitAsync(HttpContext context, AdminRights needs, string target)
    {
        try
        {
            if (AdminAccess.IsCrossSite(context.Request))
            {
                throw new AdminException(403, "The API does not accept requests from the pages of other sites.");
            }

            var caller = await access.IdentifyAsync(context);
            return AdminAccess.FindRejection(caller, needs) is { } rejection ? throw rejection : caller;
        }
        catch (AdminException rejection) when (needs != AdminRights.View)
        {
            LogRejected(context.Request.Method, target, $"{context.Connection.RemoteIpAddress}", rejection.Message);
            throw;
        }
    }

    private static Task WriteAsync(HttpContext context, object? answer)
    {
        var result = answer switch
        {
            null => Results.NoContent(),
            IResult ready => ready,
            Job job => Accepted(job),
            _ => Results.Json(answer, AdminJson.Options),
        };
        return result.ExecuteAsync(context);

        IResult Accepted(Job job)
        {
            var path = (context.Request.PathBase + context.Request.Path).ToUriComponent();
            var root = path[..path.IndexOf(Api, StringComparison.OrdinalIgnoreCase)];
            context.Response.Headers.Location = $"{root}{Api}jobs/{job.View.Id}";
            return Results.Json(job.View, AdminJson.Options, statusCode: StatusCodes.Status202Accepted);
        }
    }

    [LoggerMessage(
        EventId = (int)AdminEvent.Requested,
        Level = LogLevel.Information,
        Message = "Admin request from {Caller}: {Method} {Target} {Body}"
    )]
    private partial void LogRequested(string caller, string method, string target, string body);

    [LoggerMessage(
        EventId = (int)AdminEvent.Answered,
        Level = LogLevel.Information,
        Message = "Admin request {Method} {Target} was answered with {Status}"
    )]
    private partial void LogAnswered(string method, string target, int status);

    [LoggerMessage(
        EventId = (int)AdminEvent.Rejected,
        Level = LogLevel.Information,
        Message = "Admin request {Method} {Target} from {Address} was rejected: {Reason}"
    )]
    private partial void LogRejected(string method, string target, string address, string reason);

    [LoggerMessage(
        EventId = (int)AdminEvent.Unexpected,
        Level = LogLevel.Error,
        Message = "Admin request {Method} {Target} failed unexpectedly"
    )]
    private partial void LogUnexpected(Exception exception, string method, string target);
}
