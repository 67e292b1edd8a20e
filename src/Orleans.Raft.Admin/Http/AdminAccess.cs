using System.Net;
using System.Security.Claims;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Policy;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;

namespace Orleans.Raft.Admin;

/// <summary>The sender of a request.</summary>
/// <param name="Name">How logs and jobs name the caller.</param>
/// <param name="Rights">What the caller may do.</param>
/// <param name="IsKnown">False if the caller should authenticate, which may give it rights.</param>
internal sealed record Caller(string Name, AdminRights Rights, bool IsKnown = true);

/// <summary>
/// Decides what a request may do (docs/safety/console.md#the-admin-api).
/// <para>
/// A caller has the rights of its token and of the policies that it meets. If none is configured, the generated token
/// grants all rights. An address proves nothing, because a reverse proxy makes every visitor look like a local program.
/// Only the environment <c>Development</c> trusts this machine, and a request must then show that in three ways: it comes
/// from a loopback address, no proxy has marked it, and its <c>Host</c> is a loopback name. The last rule stops a web
/// page whose DNS name was pointed at 127.0.0.1. The API always rejects what a browser sends on behalf of another site.
/// </para>
/// </summary>
/// <param name="options">Tokens and policies.</param>
/// <param name="canAuthorize">False for a server that has no users, where policies grant nothing.</param>
/// <param name="generated">Null if the options have a token or a policy.</param>
/// <param name="isDevelopment">Whether the host runs in the environment <c>Development</c>.</param>
internal sealed class AdminAccess(
    RaftAdminOptions options,
    bool canAuthorize,
    GeneratedToken? generated = null,
    bool isDevelopment = false
)
{
    private const string Bearer = "Bearer ";

    public bool HasTokens { get; } = generated is not null || options.Tokens().Any();

    private IEnumerable<(string Name, string Value, AdminRights Rights)> Tokens =>
        generated is null ? options.Tokens() : [("the generated token", generated.Value, AdminRights.All)];

    private IEnumerable<(string Name, AdminRights Rights)> Policies =>
        canAuthorize ? options.Policies().Select(policy => (policy.Value, policy.Rights)) : [];

    /// <summary>Whether a browser sends this request for a page of another origin. Programs send neither header.</summary>
    public static bool IsCrossSite(HttpRequest request) =>
        request.Headers["Sec-Fetch-Site"].ToString() is { Length: > 0 } site
            ? site is not ("same-origin" or "none")
            : request.Headers.Origin.ToString() is { Length: > 0 } origin
                && !origin.EndsWith($"://{request.Host}", StringComparison.OrdinalIgnoreCase);

    /// <summary>Finds the caller's rights.</summary>
    public async Task<Caller> IdentifyAsync(HttpContext context)
    {
        var address = context.Connection.RemoteIpAddress;
        var hasPassed = HasPassedAuthorization(context);
        if (isDevelopment && generated is not null && !hasPassed && IsLocal(context))
        {
            return new Caller($"a local program at {address}", AdminRights.All);
        }

        var (token, rights) = FindToken(context.Request.Headers.Authorization.ToString());
        rights |= hasPassed ? AdminRights.View : AdminRights.None;
        var users = new List<(string? Name, AdminRights Rights)>();
        foreach (var policy in Policies)
        {
            var (seen, isMet) = await EvaluateAsync(context, policy.Name);
            users.Add((seen, isMet ? policy.Rights : AdminRights.None));
            rights |= users[^1].Rights;
        }

        if (hasPassed || users.Count == 0)
        {
            users.Add((NameOf(context.User), hasPassed ? AdminRights.View : AdminRights.None));
        }

        // Each policy may have its own scheme, and so its own user. The log names the one that may change the cluster.
        var user = users
            .OrderByDescending(one => one.Rights.HasFlag(AdminRights.Change))
            .ThenByDescending(one => one.Rights)
            .Select(one => one.Name)
            .FirstOrDefault(one => one is not null);
        var name = token is null ? user : $"the holder of {token}";
        return new Caller($"{name ?? "an anonymous caller"} at {address}", rights, name is not null || rights != 0);
    }

    /// <summary>Adds to a rejection where the tool finds the generated token, if the request asks for that.</summary>
    public void AnswerDiscovery(HttpContext context)
    {
        if (
            context.Request.Headers[TokenDiscovery.ChallengeHeader] is [{ } challenge]
            && IsLocal(context)
            && generated?.Publish() is { } folder
        )
        {
            var headers = context.Response.Headers;
            headers[TokenDiscovery.FolderHeader] = Uri.EscapeDataString(folder);
            headers[TokenDiscovery.ProofHeader] = TokenDiscovery.Prove(
                generated.Value,
                challenge,
                context.Connection.LocalIpAddress ?? IPAddress.None,
                context.Connection.LocalPort
            );
        }
    }

    /// <summary>Asks the caller to sign in, with the scheme of the first policy; false if no policy has one.</summary>
    public async Task<bool> TryChallengeAsync(HttpContext context)
    {
        var schemes = context.RequestServices.GetService<IAuthenticationSchemeProvider>();
        var fallback = schemes is null ? null : (await schemes.GetDefaultChallengeSchemeAsync())?.Name;
        foreach (var (name, _) in Policies)
        {
            IReadOnlyList<string> own = (await PolicyOfAsync(context, name)).AuthenticationSchemes;
            IReadOnlyList<string> chosen = own.Count > 0 || fallback is null ? own : [fallback];
            foreach (var scheme in chosen)
            {
                await context.ChallengeAsync(scheme);
            }

            if (chosen.Count > 0)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Why a caller may not do something; null if it may.</summary>
    public static AdminException? FindRejection(Caller caller, AdminRights needs)
    {
        if ((needs & ~caller.Rights) is not (var missing and not AdminRights.None))
        {
            return null;
        }

        if (!caller.IsKnown)
        {
            return new(401, "A valid token is required: send it as 'Authorization: Bearer TOKEN', or sign in.");
        }

        if (missing.HasFlag(AdminRights.Change))
        {
            return new(
                403,
                "You lack the right to change the cluster, which Token, ChangeToken and ChangePolicy grant."
            );
        }

        if (missing.HasFlag(AdminRights.States))
        {
            return new(403, "You lack the right to read states, which Token, StatesToken and StatesPolicy grant.");
        }

        return new(403, "You lack the right to view the cluster.");
    }

    private static bool IsLocal(HttpContext context) =>
        context.Connection.RemoteIpAddress is { } address
        && IPAddress.IsLoopback(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address)
        && AdminSettings.IsLoopback(context.Request.Host.Host)
        && !context.Request.Headers.Keys.Any(IsProxyHeader);

    // UseForwardedHeaders takes the address and the Host from X-Forwarded-*, and leaves X-Original-* in their place.
    private static bool IsProxyHeader(string name) =>
        name.ToUpperInvariant() is "FORWARDED" or "VIA" or "X-REAL-IP"
        || name.StartsWith("X-Forwarded-", StringComparison.OrdinalIgnoreCase)
        || name.StartsWith("X-Original-", StringComparison.OrdinalIgnoreCase);

    // ASP.NET Core runs such an endpoint only after its authorization middleware has accepted the request.
    private static bool HasPassedAuthorization(HttpContext context) =>
        context.GetEndpoint()?.Metadata is { } metadata
        && metadata.GetMetadata<IAuthorizeData>() is not null
        && metadata.GetMetadata<IAllowAnonymous>() is null;

    private static string? NameOf(ClaimsPrincipal user) =>
        user.Identities.FirstOrDefault(identity => identity.IsAuthenticated) is { } known
            ? $"the user '{known.Name ?? (known.FindFirst(ClaimTypes.NameIdentifier) ?? known.FindFirst("sub"))?.Value}'"
            : null;

    private static async Task<AuthorizationPolicy> PolicyOfAsync(HttpContext context, string name) =>
        (await context.RequestServices.GetRequiredService<IAuthorizationPolicyProvider>().GetPolicyAsync(name))!;

    private static async Task<(string? User, bool IsMet)> EvaluateAsync(HttpContext context, string name)
    {
        var policy = await PolicyOfAsync(context, name);
        var evaluator = context.RequestServices.GetRequiredService<IPolicyEvaluator>();
        var before = context.User;
        var user = await evaluator.AuthenticateAsync(policy, context);
        var isMet = (await evaluator.AuthorizeAsync(policy, user, context, context)).Succeeded;

        // A policy with its own schemes replaces the user, whom the next policy must not mistake for the default one.
        var seen = NameOf(context.User);
        context.User = before;
        return (seen, isMet);
    }

    // Compares hashes in constant time, so that the time taken reveals neither a token's length nor its characters.
    private (string? Name, AdminRights Rights) FindToken(string header)
    {
        var sent = Hash(header.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase) ? header[Bearer.Length..] : "");
        var found = Tokens.FirstOrDefault(token => CryptographicOperations.FixedTimeEquals(sent, Hash(token.Value)));
        return (found.Name, found.Rights);

        static byte[] Hash(string text) => SHA256.HashData(Encoding.UTF8.GetBytes(text));
    }
}
