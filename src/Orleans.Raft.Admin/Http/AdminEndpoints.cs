using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;

namespace Orleans.Raft.Admin;

/// <summary>
/// Connects the routes to ASP.NET Core. Every request passes the same steps here: access, logging, the route's own code,
/// and the translation of its result or exception.
/// </summary>
internal sealed partial class AdminEndpoints(
    AdminAccess access,
    Func<AdminSilo?> findSilo,
    AuditLog audit,
    ILogger logger
)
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

    /// <summary>Maps the console and all routes.</summary>
    /// <param name="endpoints">The web server.</param>
    /// <param name="prefix">The path of the console.</param>
    /// <param name="host">The application's host, which has the options, the environment and the log.</param>
    /// <param name="generated">The token that applies if the options grant nothing.</param>
    /// <param name="findSilo">The silo that answers; null if none runs.</param>
    /// <param name="canAuthorize">False for a server that has no users.</param>
    public static IEndpointConventionBuilder Map(
        IEndpointRouteBuilder endpoints,
        string prefix,
        IServiceProvider host,
        GeneratedToken generated,
        Func<AdminSilo?> findSilo,
        bool canAuthorize = true
    )
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var options = AdminSettings.Read(host);
        if (canAuthorize)
        {
            RequirePolicies(host, options);
        }

        var token = options.GrantsNothing() ? generated : null;
        host.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted.Register(() => token?.TryKeep());
        var admin = new AdminEndpoints(
            new AdminAccess(options, canAuthorize, token, host.GetService<IHostEnvironment>()?.IsDevelopment() is true),
            findSilo,
            new AuditLog(AuditLog.LoggerOf(host)),
            host.GetRequiredService<ILogger<AdminServer>>()
        );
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
                access.AnswerDiscovery(context);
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
            audit.LogRequested(caller.Name, route.Method, target, body.ToJsonString());
        }

        if (route.Needs.HasFlag(AdminRights.Change))
        {
            context.Response.OnCompleted(() =>
            {
                audit.LogAnswered(route.Method, target, caller.Name, context.Response.StatusCode);
                return Task.CompletedTask;
            });
        }

        await WriteAsync(context, await route.AnswerAsync(new AdminCall(context, caller, silo, body, audit)));
    }

    private async Task<Caller> AdmitAsync(HttpContext context, AdminRights needs, string target)
    {
        var caller = await access.IdentifyAsync(context);
        var rejection = AdminAccess.IsCrossSite(context.Request)
            ? new AdminException(403, "The API does not accept requests from the pages of other sites.")
            : AdminAccess.FindRejection(caller, needs);
        if (rejection is not null && needs != AdminRights.View)
        {
            audit.LogRejected(context.Request.Method, target, caller.Name, rejection.Message);
        }

        return rejection is null ? caller : throw rejection;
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
        EventId = (int)AdminEvent.Unexpected,
        Level = LogLevel.Error,
        Message = "Admin request {Method} {Target} failed unexpectedly"
    )]
    private partial void LogUnexpected(Exception exception, string method, string target);
}
