using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Admin;

/// <summary>Reads and checks <see cref="RaftAdminOptions"/>.</summary>
internal static class AdminSettings
{
    public const string Section = "Orleans:Raft:Admin";

    private const int MinTokenLength = 16;

    /// <summary>
    /// The options of a host: its configuration section first, and then what its code sets. This needs no registered
    /// service, so that <c>MapRaftAdmin</c> works on its own.
    /// </summary>
    /// <exception cref="OrleansConfigurationException">The options are invalid.</exception>
    public static RaftAdminOptions Read(IServiceProvider services)
    {
        var options = new OptionsFactory<RaftAdminOptions>(
            [
                new ConfigureOptions<RaftAdminOptions>(empty => Bind(services, empty)),
                .. services.GetServices<IConfigureOptions<RaftAdminOptions>>(),
            ],
            services.GetServices<IPostConfigureOptions<RaftAdminOptions>>()
        ).Create(Options.DefaultName);
        return FindMistake(options, services.GetService<TlsFiles>()?.Current is not null) is { } mistake
            ? throw new OrleansConfigurationException($"{nameof(RaftAdminOptions)}.{mistake}")
            : options;
    }

    /// <summary>
    /// The tokens that are set, with the option's name and the rights of each. White space around a token does not count,
    /// since one from a file often ends with a line break.
    /// </summary>
    public static IEnumerable<(string Name, string Value, AdminRights Rights)> Tokens(this RaftAdminOptions options) =>
        Given(
            (nameof(options.Token), options.Token?.Trim(), AdminRights.All),
            (nameof(options.ViewToken), options.ViewToken?.Trim(), AdminRights.View),
            (nameof(options.ChangeToken), options.ChangeToken?.Trim(), AdminRights.View | AdminRights.Change),
            (nameof(options.StatesToken), options.StatesToken?.Trim(), AdminRights.View | AdminRights.States)
        );

    /// <summary>The policies that are set, with the option's name and the rights of each.</summary>
    public static IEnumerable<(string Name, string Value, AdminRights Rights)> Policies(
        this RaftAdminOptions options
    ) =>
        Given(
            (nameof(options.ViewPolicy), options.ViewPolicy, AdminRights.View),
            (nameof(options.ChangePolicy), options.ChangePolicy, AdminRights.View | AdminRights.Change),
            (nameof(options.StatesPolicy), options.StatesPolicy, AdminRights.View | AdminRights.States)
        );

    /// <summary>Whether the console needs a <see cref="GeneratedToken"/>.</summary>
    public static bool GrantsNothing(this RaftAdminOptions options) =>
        !options.Tokens().Any() && !options.Policies().Any();

    /// <summary>Whether a host name or address can only mean this machine.</summary>
    public static bool IsLoopback(string host) =>
        host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(host, out var address) && IPAddress.IsLoopback(address));

    /// <summary>What is wrong with the options, beginning with the option's name; null if they are valid.</summary>
    public static string? FindMistake(RaftAdminOptions options, bool hasTlsFiles = false)
    {
        var tokens = options.Tokens().ToArray();
        if (tokens.FirstOrDefault(token => !IsToken(token.Value)).Name is { } weak)
        {
            return $"{weak} must have at least {MinTokenLength} visible ASCII characters. Generate one with "
                + "'openssl rand -hex 32', or remove the setting.";
        }

        if (tokens.GroupBy(token => token.Value).FirstOrDefault(same => same.Count() > 1) is { } twins)
        {
            return $"{string.Join(" and ", twins.Select(token => token.Name))} are equal. Give each its own value.";
        }

        if (options.JobTimeout < TimeSpan.FromSeconds(1) || options.JobTimeout > TimeSpan.FromDays(30))
        {
            return $"{nameof(options.JobTimeout)} is {options.JobTimeout}; it must be between one second and 30 days.";
        }

        if (options.Url is { } url && FindMistake(url, options, hasTlsFiles) is { } mistake)
        {
            return $"Url is '{url}', {mistake}";
        }

        return null;
    }

    private static string? FindMistake(string url, RaftAdminOptions options, bool hasTlsFiles)
    {
        const string Form = "which is not of the form http://HOST:PORT, where HOST is localhost, an IP address or *.";
        BindingAddress address;
        try
        {
            address = BindingAddress.Parse(url);
        }
        catch (FormatException)
        {
            return Form;
        }

        var isAddress = address.Host is "localhost" or "*" || IPAddress.TryParse(address.Host, out _);
        if (address.Scheme is not ("http" or "https") || !isAddress || address.Port is < 1 or > IPEndPoint.MaxPort)
        {
            return Form;
        }

        if (address.Scheme == "https" && options.Certificate is null && !hasTlsFiles)
        {
            return "which needs RaftAdminOptions.Certificate, or the files of Orleans:Raft:Tls.";
        }

        if (options.Policies().Any() && !options.Tokens().Any())
        {
            return "and this port cannot evaluate policies. Set RaftAdminOptions.Token, or use MapRaftAdmin instead.";
        }

        return null;
    }

    // Ignoring 'Tokn' would lock out the operators who have that token. But a silo with data must start.
    private static void Bind(IServiceProvider services, RaftAdminOptions options)
    {
        var section = services.GetService<IConfiguration>()?.GetSection(Section);
        var isRecorded = MistypedSettings.AreKeptBy(services);
        if (isRecorded)
        {
            new RaftSectionValidator(services, section, typeof(RaftAdminOptions)).CheckKeys();
        }

        try
        {
            section?.WithoutNulls().Bind(options, binder => binder.ErrorOnUnknownConfiguration = !isRecorded);
        }
        catch (InvalidOperationException exception)
        {
            throw new OrleansConfigurationException(
                $"The section {Section} is invalid: {exception.Message}",
                exception
            );
        }
    }

    private static bool IsToken(string text) =>
        text.Length >= MinTokenLength && !text.AsSpan().ContainsAnyExceptInRange('!', '~');

    private static IEnumerable<(string Name, string Value, AdminRights Rights)> Given(
        params (string Name, string? Value, AdminRights Rights)[] all
    ) => all.Where(item => item.Value is not null).Select(item => (item.Name, item.Value!, item.Rights));
}
