using System.Text.Json.Serialization;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>A client that has connected with less protection than the silos have.</summary>
/// <param name="Address">Its IP address, or that of a proxy before it.</param>
/// <param name="LastSeen">When it was last connected.</param>
internal sealed record WeakClientView(string Address, DateTimeOffset LastSeen);

/// <summary>What protects the ports of the silos that have answered. It does not count for the health status.</summary>
/// <param name="Message">What they accept, and what is left to do.</param>
/// <param name="IsOpen">Whether a port accepts less than its silo could require.</param>
/// <param name="CanClose">Whether only the operator's command is missing.</param>
/// <param name="WeakClients">The clients that closing would lock out, since the start of each silo; newest first.</param>
internal sealed record PortsView(string Message, bool IsOpen, bool CanClose, WeakClientView[] WeakClients)
{
    private const int MostNamed = 5;

    /// <summary>Whether a production cluster should not stay as it is.</summary>
    [JsonIgnore]
    public bool NeedsAction { get; private init; }

    /// <summary>The silos whose protection is known, because it is neither left to the network nor to the application.</summary>
    [JsonIgnore]
    public string[] Checked { get; private init; } = [];

    /// <summary>Null if no silo has reported its ports.</summary>
    public static PortsView? Of(IEnumerable<(string Silo, PortsReport? Report)> reports)
    {
        var all = reports.OrderBy(static one => one.Silo, StringComparer.Ordinal).ToArray();
        var known = all.Where(static one => one.Report is not null)
            .Select(static one => (one.Silo, Report: one.Report!))
            .ToArray();
        if (known is [])
        {
            return null;
        }

        var clients = known
            .SelectMany(static one => one.Report.WeakClients)
            .OrderByDescending(static one => one.Value)
            .DistinctBy(static one => one.Key)
            .Select(static one => new WeakClientView(one.Key, one.Value))
            .ToArray();
        var states = known.GroupBy(static one => StateOf(one.Report), static one => one.Silo).ToArray();
        var waiting = Array
            .Find(known, static one => StateOf(one.Report) is State.OpenToSilos or State.LessForSilos)
            .Report;
        var canClose =
            waiting is null && states.Any(static same => same.Key is State.OpenToClients or State.LessForClients);
        var isOpen = waiting is not null || canClose;
        var isWeak = known.Any(static one => one.Report.HasWeakSecret);
        string?[] sentences =
        [
            .. states
                .OrderBy(static same => same.Key)
                .Select(same =>
                    (same.Count() == all.Length ? "" : $"On {MessageText.List(same)}: ") + Describe(same.Key)
                ),
            waiting is null
                ? null
                : $"They close to other silos by themselves, which waits because {waiting.Obstacle}.",
            canClose
                ? $"{DescribeClients(clients)} When all clients have what the silos have, run 'orleans-raft ports close'."
                : null,
            isWeak ? "The secret could be guessed, so change it." : null,
        ];
        return new(string.Join(' ', sentences.OfType<string>()), isOpen, canClose, clients)
        {
            NeedsAction = isOpen || isWeak || states.Any(static same => same.Key is State.Loopback),
            Checked =
            [
                .. states
                    .Where(static same => same.Key is not (State.Trusted or State.Coded))
                    .SelectMany(static same => same),
            ],
        };
    }

    private static State StateOf(PortsReport silo) =>
        silo switch
        {
            { IsCoded: true } => State.Coded,
            { Best: Protection.Plain } => silo.TrustsNetwork ? State.Trusted : State.Loopback,
            { Policy.Silos: Protection.Plain } => State.OpenToSilos,
            { Policy.Silos: not Protection.Unknown, Obstacle: not null } => State.LessForSilos,
            { Policy.Clients: Protection.Plain } => State.OpenToClients,
            { Policy.SparesClients: true } => State.LessForClients,
            _ => silo.Best is Protection.Secret ? State.Secret : State.Certificates,
        };

    private static string Describe(State state) =>
        state switch
        {
            State.OpenToSilos => "All ports still accept plain connections from any process.",
            State.LessForSilos => "The ports do not yet require all that is configured.",
            State.OpenToClients =>
                "The gateway still accepts plain connections from any process, and so do reads of the membership table.",
            State.LessForClients => "Clients may still connect with less than the silos have.",
            State.Trusted => "The ports are plain, because TrustNetwork leaves their protection to the network.",
            State.Loopback => "The ports have no secret, and listen only on the loopback address.",
            State.Coded => "The application's code sets the TLS options, which are not checked here.",
            State.Secret => "The ports require the secret, and are encrypted.",
            State.Certificates => "The ports require certificates, and are encrypted.",
        };

    private static string DescribeClients(WeakClientView[] clients) =>
        clients is []
            ? "No such client has connected since these silos started."
            : $"Such clients have come from {string.Join(", ", clients.Take(MostNamed).Select(static one => one.Address))}"
                + (clients.Length > MostNamed ? $" and {clients.Length - MostNamed} more." : ".");

    // The most urgent comes first.
    private enum State
    {
        OpenToSilos,
        LessForSilos,
        OpenToClients,
        LessForClients,
        Trusted,
        Loopback,
        Coded,
        Secret,
        Certificates,
    }
}
