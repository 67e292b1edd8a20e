using System.Net;
using System.Security.Cryptography;
using System.Text;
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
/// Decides what a request may do (docs/safety.md#the-admin-api).
/// <para>
/// With tokens or policies, a caller has the rights of its token and of the policies that it meets. Without any, only
/// this machine has access, and a request must show that in three ways: it comes from a loopback address, no proxy has
/// forwarded it, and its <c>Host</c> is a loopback name. The last rule stops a web page whose DNS name was pointed at
/// 127.0.0.1. In both modes, the API rejects what a browser sends on behalf of another site.
/// </para>
/// </summary>
/// <param name="options">Tokens and policies.</param>
/// <param name="canAuthorize">False for a server that has no users, where policies grant nothing.</param>
internal sealed class AdminAccess(RaftAdminOptions options, bool canAuthorize)
{
    private const string Bearer = "Bearer ";

    public bool HasTokens { get; } = options.Tokens().Any();

    /// <summary>Whether a browser sends this request for a page of another origin. Programs send neither header.</summary>
    public static bool IsCrossSite(HttpRequest request) =>
        request.Headers["Sec-Fetch-Site"].ToString() is { Length: > 0 } site
            ? site is not ("same-origin" or "none")
            : request.Headers.Origin.ToString() is { Length: > 0 } origin
                && !origin.EndsWith($"://{request.Host}", StringComparison.OrdinalIgnoreCase);

    /// <summary>Finds the caller's rights.</summary>
    /// <exception cref="AdminException">Only this machine has access, and the request is from elsewhere.</exception>
    public async Task<Caller> IdentifyAsync(HttpContext context)
    {
        var address = context.Connection.RemoteIpAddress;
        var hasPassed = HasPassedAuthorization(context);
        if (!HasTokens && !options.Policies().Any() && !hasPassed)
        {
            return IsLocal(context)
                ? new Caller($"a local program at {address}", AdminRights.All)
                : throw new AdminException(
                    403,
                    "The console and its API answer only requests that are sent directly to localhost. To allow "
                        + "others, set RaftAdminOptions.Token or an authorization policy."
                );
        }

        var (token, rights) = FindToken(context.Request.Headers.Authorization.ToString());
        rights |= hasPassed ? AdminRights.View : AdminRights.None;
        foreach (var policy in canAuthorize ? options.Policies() : [])
        {
            rights |= await MeetsAsync(context, policy.Value) ? policy.Rights : AdminRights.None;
        }

        var user = context.User.Identity is { IsAuthenticated: true } identity ? $"the user '{identity.Name}'" : null;
        var name = token is null ? user : $"the holder of {token}";
        return new Caller($"{name ?? "an anonymous caller"} at {address}", rights, name is not null || rights != 0);
    }

    /// <summary>Why a caller may not do something; null if it may.</summary>
    public static AdminException? FindRejection(Caller caller, AdminRights needs) =>
        (needs & ~caller.Rights) is not (var missing and not AdminRights.None) ? null
        : !caller.IsKnown ? new(401, "A valid token is required: send it as 'Authorization: Bearer TOKEN', or sign in.")
        : missing.HasFlag(AdminRights.Change)
            ? new(403, "You lack the right to change the cluster, which Token, ChangeToken and ChangePolicy grant.")
        : missing.HasFlag(AdminRights.States)
            ? new(403, "You lack the right to read states, which Token, StatesToken and StatesPolicy grant.")
        : new(403, "You lack the right to view the cluster.");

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

    private static async Task<bool> MeetsAsync(HttpContext context, string name)
    {
        var services = context.RequestServices;
        var policy = (await services.GetRequiredService<IAuthorizationPolicyProvider>().GetPolicyAsync(name))!;
        var evaluator = services.GetRequiredService<IPolicyEvaluator>();
        var before = context.User;
        var user = await evaluator.AuthenticateAsync(policy, context);
        var isMet = (await evaluator.AuthorizeAsync(policy, user, context, context)).Succeeded;

        // A policy with its own schemes replaces the user, whom the next policy must not mistake for the default one.
        context.User = before;
        return isMet;
    }

    // Compares hashes in constant time, so that the time taken reveals neither a token's length nor its characters.
    private (string? Name, AdminRights Rights) FindToken(string header)
    {
        var sent = Hash(header.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase) ? header[Bearer.Length..] : "");
        var found = options
            .Tokens()
            .FirstOrDefault(token => CryptographicOperations.FixedTimeEquals(sent, Hash(token.Value)));
        return (found.Name, found.Rights);

        static byte[] Hash(string text) => SHA256.HashData(Encoding.UTF8.GetBytes(text));
    }
}
