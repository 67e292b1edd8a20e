using System.Collections.Immutable;
using System.Diagnostics;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Clustering;
using Orleans.Raft.Cluster.Tests.History;

namespace Orleans.Raft.Cluster.Tests.Soak;

/// <summary>
/// Silos of a rig that are configured by settings alone, with short times for the autopilot. Clients use it like one
/// storage: each call goes to any silo that has started. While a test waits, silos that have ended are restarted, as
/// systemd or Kubernetes would do.
/// </summary>
internal sealed class SoakScene(Action<string> say) : IStorageTarget, IAsyncDisposable
{
    /// <summary>The candidates for the three votes.</summary>
    public static readonly string[] Candidates = ["s1", "s2", "s3", "s4"];

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    private static readonly Dictionary<string, string> Settings = new()
    {
        ["Orleans:Clustering:VoterCount"] = "3",
        ["Membership:ProbeTimeout"] = "00:00:01",
        ["Membership:MinProbeTimeout"] = "00:00:01",
        ["Membership:MaxProbeTimeout"] = "00:00:01",
        ["Membership:NumMissedProbesLimit"] = "3",
        ["Membership:TableRefreshTimeout"] = "00:00:05",
        ["Membership:IAmAliveTablePublishTimeout"] = "00:00:02",
        ["Orleans:GrainStorage:raft:Groups"] = "6",
        ["Orleans:GrainStorage:raft:DeleteStateOnClear"] = "true",
        ["Orleans:Reminders:ProviderType"] = "Raft",
        ["Orleans:Reminders:Groups"] = "2",
        ["Orleans:Raft:HoldsReplicas"] = "true",
        ["Orleans:Raft:DeadAfter"] = "00:00:06",
        ["Orleans:Raft:SettleTime"] = "00:00:02",
        ["Orleans:Raft:AuditInterval"] = "00:00:10",
        ["Orleans:Raft:ReplacementDelay"] = "00:00:01",
        ["Orleans:Raft:RequestTimeout"] = "00:00:05",

        // Rows reach table files soon, and replicas that were away need snapshots.
        ["Orleans:Raft:CompactionEntries"] = "100",
        ["Orleans:Raft:CompactionTailEntries"] = "20",
    };

    // The network gives each silo its own addresses of the voters.
    // Without a secret, because the cables read the name with which each connection begins.
    private readonly SiloRig _rig = new() { Voters = [], Settings = { ["Orleans:Clustering:Secret"] = "" } };
    private ImmutableList<SoakSilo> _all = [];
    private int _failedCalls;

    public CableNetwork Network { get; } = new(Candidates);

    /// <summary>Every silo that the cluster has ever had.</summary>
    public IReadOnlyList<SoakSilo> All => _all;

    /// <summary>The silos that are meant to run.</summary>
    public SoakSilo[] On => [.. _all.Where(static silo => silo.IsOn)];

    /// <summary>How many calls of clients were neither done nor refused for their ETag.</summary>
    public int FailedCalls => Volatile.Read(ref _failedCalls);

    /// <summary>Starts a silo with a new name and an empty disk.</summary>
    public SoakSilo Add()
    {
        var machine = _rig[_all.Count + 1];
        machine.Settings = new([.. Settings, .. Network.Connect(machine.Name)]);
        machine.Configure();
        var silo = new SoakSilo(machine);
        silo.SwitchOn();
        _all = _all.Add(silo);
        return silo;
    }

    /// <inheritdoc/>
    public async Task<ProviderAnswer> DoAsync(string verb, string key, string? etag, string? text)
    {
        var answer = await SendAsync(verb, key, etag, text);
        if (answer.Outcome is not ("done" or "conflict"))
        {
            Interlocked.Increment(ref _failedCalls);
        }

        return answer;
    }

    /// <summary>Asks a question of <c>SoakHost</c>. Null means yes, and any other answer says why not.</summary>
    public async Task<string?> WhyNotAsync(string question, string about = "-") =>
        await SendAsync(question, about, null, null) is { Outcome: not "done" } answer
            ? Uri.UnescapeDataString(answer.Text ?? "no silo answers")
            : null;

    /// <summary>Waits until all silos that are on serve, and every group has all its replicas on them.</summary>
    public Task UntilStrongAsync() =>
        UntilAsync(async () =>
            On.FirstOrDefault(static silo => !silo.HasStarted) is { } starting
                ? $"{starting.Name} is starting"
                : await WhyNotAsync("strong", string.Join(',', On.Select(static silo => silo.Name)))
        );

    /// <summary>Lets a fault last for a time.</summary>
    public Task LastAsync(TimeSpan time)
    {
        var watch = Stopwatch.StartNew();
        return UntilAsync(() => Task.FromResult(watch.Elapsed < time ? "the fault lasts" : null));
    }

    /// <summary>Supervises the silos until a question's answer is null.</summary>
    public async Task UntilAsync(Func<Task<string?>> whyNot)
    {
        var watch = Stopwatch.StartNew();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        while (true)
        {
            await SuperviseAsync();
            if (await whyNot() is not { } reason)
            {
                return;
            }

            if (watch.Elapsed > Limit)
            {
                throw new TimeoutException($"After {Limit}: {reason}");
            }

            await pace.WaitForNextTickAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _rig.DisposeAsync();
        await Network.DisposeAsync();
    }

    private Task<ProviderAnswer> SendAsync(string verb, string key, string? etag, string? text) =>
        _all.FindAll(static silo => silo.HasStarted) is { Count: > 0 } started
            ? started[Random.Shared.Next(started.Count)].Process.DoAsync(verb, key, etag, text)
            : Task.FromResult(new ProviderAnswer("failed", etag, null));

    private async Task SuperviseAsync()
    {
        foreach (var silo in On)
        {
            if (await silo.SuperviseAsync() is { } log)
            {
                var lines = log.Split('\n');
                var cause = lines.FirstOrDefault(static line => line.Contains(" crit: ", StringComparison.Ordinal))
                    ?? lines.FirstOrDefault(static line => line.StartsWith("Unhandled", StringComparison.Ordinal))
                    ?? lines[^1];
                say($"  {silo.Name} has ended and is restarted: {cause[..Math.Min(cause.Length, 250)]}");
            }
        }
    }
}
