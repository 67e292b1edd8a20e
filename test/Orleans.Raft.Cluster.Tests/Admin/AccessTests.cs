using System.Net;
using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>Who may call the HTTP API. There is no silo, so a request that is admitted is answered with 503.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class AccessTests
{
    private const int Admitted = 503;
    private const string Change = "POST api/v1/silos/s1/drain";
    private const string View = "GET api/v1/status";
    private const string States = "GET api/v1/states";
    private const string Clear = "POST api/v1/state/clear";

    [Theory]
    [InlineData(Change, "", Admitted)]
    [InlineData(States, "Host: localhost:1234", Admitted)]
    [InlineData(States, "Host: [::1]", Admitted)]
    [InlineData(Change, "Sec-Fetch-Site: same-origin", Admitted)]
    [InlineData(View, "Host: rebound.example", 401)]
    [InlineData(View, "Host: localhost.example", 401)]
    [InlineData(View, "X-Forwarded-For: 192.0.2.1", 401)]
    [InlineData(View, "x-forwarded-host: localhost", 401)]
    [InlineData(View, "X-Original-Host: rebound.example", 401)]
    [InlineData(View, "Via: 1.1 proxy", 401)]
    [InlineData(Change, "Origin: http://other.example", 403)]
    [InlineData(Change, "Origin: null", 403)]
    [InlineData(Change, "Sec-Fetch-Site: same-site", 403)]
    [InlineData(States, "Sec-Fetch-Site: cross-site", 403)]
    [InlineData("GET api/v1/silos/s1/drain", "", 405)]
    [InlineData("GET api/v2/status", "", 404)]
    public async Task In_Development_only_direct_requests_to_localhost_are_admitted(
        string request,
        string header,
        int status
    )
    {
        await using var app = await StartAsync(_ => { }, environment: "Development");
        Assert.Equal(status, await SendAsync(app, request, header));
    }

    [Theory]
    [InlineData("Production", null)]
    [InlineData("Staging", null)]
    [InlineData("Development", "all-0123456789abcdef")]
    public async Task Outside_Development_or_with_a_token_the_address_grants_nothing(string environment, string? token)
    {
        await using var app = await StartAsync(admin => admin.Token = token, environment: environment);
        foreach (var header in (string[])["", "Authorization: Bearer"])
        {
            var answers = await Task.WhenAll(
                ((string[])[View, Change, States, Clear]).Select(request => SendAsync(app, request, header))
            );
            Assert.Equal([401, 401, 401, 401], answers);
        }
    }

    [Fact]
    public async Task A_token_from_a_file_may_end_with_a_line_break()
    {
        await using var app = await StartAsync(static admin => admin.Token = "all-0123456789abcdef\r\n");
        Assert.Equal(Admitted, await SendAsync(app, Change, "Authorization: Bearer all-0123456789abcdef"));
    }

    [Theory]
    [InlineData("192.0.2.1")]
    [InlineData(null)]
    public async Task In_Development_another_machine_is_rejected_even_if_it_names_localhost(string? address)
    {
        var context = new DefaultHttpContext { Request = { Host = new HostString("localhost") } };
        context.Connection.RemoteIpAddress = address is null ? null : IPAddress.Parse(address);
        var token = new GeneratedToken(dataDirectory: null, NullLogger.Instance, CancellationToken.None);
        var access = new AdminAccess(new RaftAdminOptions(), canAuthorize: true, token, isDevelopment: true);
        Assert.Equal(AdminRights.None, (await access.IdentifyAsync(context)).Rights);
    }

    [Theory]
    [InlineData("", 401, 401, 401, 401)]
    [InlineData("Authorization: Bearer all-0123456789abcde", 401, 401, 401, 401)]
    [InlineData("Authorization: Bearer all-0123456789abcdef", Admitted, Admitted, Admitted, Admitted)]
    [InlineData("Authorization: Bearer view-0123456789abcdef", Admitted, 403, 403, 403)]
    [InlineData("Authorization: Bearer change-0123456789abcdef", Admitted, Admitted, 403, 403)]
    [InlineData("Authorization: Bearer states-0123456789abcdef", Admitted, 403, Admitted, 403)]
    [InlineData("Role: guest", 403, 403, 403, 403)]
    [InlineData("Role: operator", Admitted, Admitted, 403, 403)]
    [InlineData("Role: support", Admitted, 403, Admitted, 403)]
    public async Task Each_token_and_policy_grants_only_its_own_rights(
        string header,
        int view,
        int change,
        int states,
        int clear
    )
    {
        await using var app = await StartAsync(admin =>
        {
            (admin.Token, admin.ViewToken) = ("all-0123456789abcdef", "view-0123456789abcdef");
            (admin.ChangeToken, admin.StatesToken) = ("change-0123456789abcdef", "states-0123456789abcdef");
            (admin.ChangePolicy, admin.StatesPolicy) = ("operator", "support");
        });
        var answers = await Task.WhenAll(
            ((string[])[View, Change, States, Clear]).Select(request => SendAsync(app, request, header))
        );
        Assert.Equal([view, change, states, clear], answers);
    }

    [Fact]
    public async Task RequireAuthorization_grants_only_viewing()
    {
        await using var app = await StartAsync(_ => { }, routes => routes.RequireAuthorization("operator"));
        Assert.Equal(Admitted, await SendAsync(app, View, "Role: operator"));
        Assert.Equal(403, await SendAsync(app, Change, "Role: operator"));
    }

    [Fact]
    public async Task A_policy_with_its_own_scheme_names_its_user_and_is_the_one_that_challenges()
    {
        await using var app = await StartAsync(admin => admin.ChangePolicy = "staff");
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        // A user of the default scheme has not signed in as far as this policy is concerned.
        client.DefaultRequestHeaders.Add("customer", "bob");
        using var challenge = await client.GetAsync(new Uri($"{app.Urls.Single()}/admin/"));
        Assert.Equal("staff", challenge.Headers.WwwAuthenticate.ToString());

        await using var scope = app.Services.CreateAsyncScope();
        var context = new DefaultHttpContext { RequestServices = scope.ServiceProvider };
        context.Request.Headers["staff"] = "alice";
        var access = new AdminAccess(new RaftAdminOptions { ChangePolicy = "staff" }, canAuthorize: true);
        Assert.StartsWith("the user 'alice'", (await access.IdentifyAsync(context)).Name, StringComparison.Ordinal);
    }

    [Fact]
    public void Every_route_that_is_not_a_GET_needs_the_right_to_change() =>
        Assert.All(AdminEndpoints.All, route =>
            Assert.Equal(route.Method != "GET", route.Needs.HasFlag(AdminRights.Change))
        );

    [Theory]
    [InlineData("Url", "http://silo-1:8080", "not of the form")]
    [InlineData("Url", "8080", "not of the form")]
    [InlineData("Url", "https://localhost:8080", "Certificate")]
    [InlineData("Token", "secret", "at least 16")]
    [InlineData("Token", "", "at least 16")]
    [InlineData("Tokn", "all-0123456789abcdef", "'Tokn'")]
    [InlineData("JobTimeout", "600", "30 days")]
    public void Bad_settings_are_rejected_with_the_remedy(string key, string value, string expected)
    {
        var settings = new ConfigurationBuilder().AddInMemoryCollection([new($"Orleans:Raft:Admin:{key}", value)]);
        using var services = new ServiceCollection()
            .AddSingleton<IConfiguration>(settings.Build())
            .BuildServiceProvider();
        var failure = Assert.Throws<OrleansConfigurationException>(() => AdminSettings.Read(services));
        Assert.Contains(expected, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unknown_policy_or_a_host_without_a_silo_fails_at_the_start()
    {
        await Assert.ThrowsAsync<OrleansConfigurationException>(() => StartAsync(admin => admin.ViewPolicy = "typo"));
        await using var app = await StartAsync(_ => { });
        Assert.Throws<OrleansConfigurationException>(() => app.MapRaftAdmin("/other"));
    }

    private static async Task<WebApplication> StartAsync(
        Action<RaftAdminOptions> configure,
        Action<IEndpointConventionBuilder>? extend = null,
        string environment = "Production"
    )
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { EnvironmentName = environment });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder
            .Services.AddRoutingCore()
            .Configure(configure)
            .AddAuthorizationBuilder()
            .AddPolicy("operator", policy => policy.RequireRole("operator"))
            .AddPolicy("support", policy => policy.RequireRole("support"))
            .AddPolicy("staff", policy => policy.AddAuthenticationSchemes("staff").RequireAuthenticatedUser());
        builder.Services.AddAuthenticationCore(schemes =>
        {
            schemes.AddScheme<HeaderScheme>("customer", null);
            schemes.AddScheme<HeaderScheme>("staff", null);
            schemes.DefaultScheme = "customer";
        });
        var app = builder.Build();
        app.Use(
            (context, next) =>
            {
                if (context.Request.Headers["Role"] is [{ } role])
                {
                    context.User = new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Role, role)], "test"));
                }

                return next(context);
            }
        );
        app.UseAuthorization();
        var routes = app.MapRaftAdmin("/admin", () => null);
        extend?.Invoke(routes);
        await app.StartAsync();
        return app;
    }

    private static async Task<int> SendAsync(WebApplication app, string line, string header)
    {
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var request = new HttpRequestMessage(
            new HttpMethod(line.Split(' ')[0]),
            $"{app.Urls.Single()}/admin/{line.Split(' ')[1]}"
        );
        if (header.Split(": ") is [var name, var value])
        {
            request.Headers.Add(name, value);
        }

        using var response = await client.SendAsync(request);
        Assert.Equal("application/problem+json", response.Content.Headers.ContentType?.MediaType);
        return (int)response.StatusCode;
    }

    /// <summary>Takes the user from the header that has the scheme's name.</summary>
    private sealed class HeaderScheme : IAuthenticationHandler
    {
        private (string Name, HttpContext Context) _request;

        public Task InitializeAsync(AuthenticationScheme scheme, HttpContext context) =>
            Task.FromResult(_request = (scheme.Name, context));

        public Task<AuthenticateResult> AuthenticateAsync() =>
            Task.FromResult(
                _request.Context.Request.Headers[_request.Name] is [{ } user]
                    ? AuthenticateResult.Success(
                        new(new(new ClaimsIdentity([new Claim("sub", user)], _request.Name)), _request.Name)
                    )
                    : AuthenticateResult.NoResult()
            );

        public Task ChallengeAsync(AuthenticationProperties? properties)
        {
            _request.Context.Response.Headers.WWWAuthenticate = _request.Name;
            return Task.FromResult(_request.Context.Response.StatusCode = 401);
        }

        public Task ForbidAsync(AuthenticationProperties? properties) =>
            Task.FromResult(_request.Context.Response.StatusCode = 403);
    }
}
