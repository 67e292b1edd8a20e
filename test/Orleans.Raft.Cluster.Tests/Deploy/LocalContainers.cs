using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>
/// Runs the containers of a deployment as silos of a rig. Each host and port becomes a free port on loopback, each
/// volume a temporary folder, and the bucket that of a server on loopback. All other settings are used as the files
/// have them.
/// </summary>
internal sealed partial class LocalContainers : IAsyncDisposable
{
    private const string Loopback = "127.0.0.1";

    private readonly SiloRig _rig = new();
    private readonly Dictionary<(string Host, string Port), int> _ports = [];
    private readonly Container[] _containers;
    private readonly string? _tlsFolder;

    /// <param name="containers">What to run.</param>
    /// <param name="store">Has the bucket, if the containers take backups.</param>
    /// <param name="tlsFolder">What they have at <c>/tls</c>.</param>
    public LocalContainers(Container[] containers, S3Server? store, string? tlsFolder = null)
    {
        (_containers, _tlsFolder) = (containers, tlsFolder);
        var settings = Array.ConvertAll(containers, container => VariablesOf(container, store));

        // The program runs in its own folder, where its settings file is.
        var folder = Path.GetDirectoryName(SiloPrograms.Web)!;
        Processes =
        [
            .. containers.Zip(settings, (container, variables) =>
                _rig[container.Host].Launch(Programs.Command(SiloPrograms.Web, "", variables, folder))
            ),
        ];
    }

    public Child[] Processes { get; }

    /// <summary>Maps the addresses in a text, as seen from within a container.</summary>
    public string Map(string text, Container within) =>
        Address()
            .Replace(text, match =>
            {
                var host = match.Groups[1].Value is "*" or "localhost" or Loopback
                    ? within.Host
                    : match.Groups[1].Value;
                return $"{Loopback}:{PortOf(host, match.Groups[2].Value)}";
            });

    /// <summary>Runs a container's health command, and returns its exit code.</summary>
    public async Task<int> RunHealthCommandAsync(Container container)
    {
        var words = Array.ConvertAll(container.HealthCommand, word =>
            BashPort().Replace(word, match => $"{PortOf(container.Host, match.Value)}")
        );
        using var process = Process.Start(new ProcessStartInfo(words[0], words[1..]) { RedirectStandardError = true })!;
        await process.WaitForExitAsync().WaitAsync(TimeSpan.FromSeconds(30));
        return process.ExitCode;
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    /// <summary>The environment of a container, with its addresses and paths mapped.</summary>
    public Dictionary<string, string> VariablesOf(Container container, S3Server? store = null)
    {
        var variables = container.Variables.ToDictionary(
            pair => pair.Key,
            pair =>
                pair.Key == ComposeSecrets.TokenFileVariable ? pair.Value
                : pair.Value.StartsWith('/') ? MapPath(pair.Value, container)
                : pair.Key.EndsWith("Port", StringComparison.Ordinal) && pair.Value != "0"
                    ? $"{PortOf(container.Host, pair.Value)}"
                : TimeSpan.TryParse(pair.Value, CultureInfo.InvariantCulture, out _) ? pair.Value
                : Map(pair.Value, container)
        );

        foreach (var (key, value) in store?.SettingsFor(prefix: "").Where(setting => setting.Value != "") ?? [])
        {
            var name = key.Replace(":", "__", StringComparison.Ordinal);
            Assert.Contains(name, variables.Keys);
            variables[name] = value!;
        }

        // By default, Orleans takes the address of the container's network interface.
        variables.TryAdd("Orleans__Endpoints__AdvertisedIPAddress", Loopback);
        return variables;
    }

    private string MapPath(string path, Container container)
    {
        if (_tlsFolder is not null && Path.GetDirectoryName(path) == "/tls")
        {
            return Path.Join(_tlsFolder, Path.GetFileName(path));
        }

        Assert.StartsWith($"{container.Volume}/", path, StringComparison.Ordinal);
        return Path.Join(_rig.PathOf(container.Host), path);
    }

    private int PortOf(string host, string port)
    {
        Assert.Contains(host, _containers.Select(container => container.Host));
        return _ports.TryGetValue((host, port), out var known) ? known : _ports[(host, port)] = SiloSet.FreePorts(1)[0];
    }

    [GeneratedRegex(@"([\w.*-]+):(\d+)")]
    private static partial Regex Address();

    [GeneratedRegex(@"(?<=/dev/tcp/127\.0\.0\.1/)\d+")]
    private static partial Regex BashPort();
}
