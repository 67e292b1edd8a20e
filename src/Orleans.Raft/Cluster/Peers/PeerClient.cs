using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Sends requests to silos by name, this one included. A timeout is an answer with a
/// <see cref="PeerAnswer.Failure"/>, never an exception.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="members">Knows the addresses of the others.</param>
/// <param name="peers">Carries the requests.</param>
/// <param name="own">Answers requests to this silo itself.</param>
internal sealed class PeerClient(
    RaftSiloSettings settings,
    IClusterMembers members,
    IPeers peers,
    Func<PeerRequest, Task<PeerAnswer>> own
)
{
    /// <summary>Default timeout of a request.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    // Longer than the pause between two probes of a cut link.
    private static readonly TimeSpan BridgeTime = TimeSpan.FromSeconds(10);

    private long _bridgesUntil = long.MinValue;

    /// <summary>Whether this silo has lately passed on a probe between two silos that don't reach each other.</summary>
    public bool IsBridge => settings.Clock.Now.Ticks < Volatile.Read(ref _bridgesUntil);

    /// <inheritdoc cref="LinkMonitor.IntermediariesOf"/>
    public Func<string, string[]> IntermediariesOf { get; set; } = static _ => [];

    /// <summary>
    /// Sends a request to a silo; null where it runs without Raft. The report of a silent silo is also requested through
    /// others, so that a cut link does not make a running silo look down.
    /// </summary>
    public Task<PeerAnswer?> AskAsync(string peer, PeerRequest request, TimeSpan? timeout = null)
    {
        var direct = AskDirectlyAsync(peer, request, timeout);
        return request.HasReport && IntermediariesOf(peer) is [_, ..] intermediaries
            ? FirstReportAsync(
                direct,
                [.. intermediaries.Select(intermediary => AskThroughAsync(intermediary, peer, request))]
            )
            : direct;
    }

    /// <summary>Has an intermediary pass a request on.</summary>
    public Task<PeerAnswer?> AskThroughAsync(string intermediary, string peer, PeerRequest request) =>
        AskDirectlyAsync(
            intermediary,
            new PeerRequest
            {
                Forward = new() { Silo = peer, Request = request.Clone() },
            },
            null
        );

    /// <summary>Passes another silo's request on, unless it could change something.</summary>
    public async Task<PeerAnswer> ForwardAsync(ForwardedRequest forwarded)
    {
        var answer = forwarded.Request is { HasReport: true } or { HasClock: true }
            ? await AskDirectlyAsync(forwarded.Silo, forwarded.Request, null) ?? Failed("it runs without Raft")
            : Failed($"{settings.Silo} does not pass requests of this kind on");
        if (answer.HasClockTicks)
        {
            Volatile.Write(ref _bridgesUntil, (settings.Clock.Now + BridgeTime).Ticks);
        }

        return answer;
    }

    /// <summary>Sends a request to the silo at an address; null where it runs without Raft.</summary>
    public Task<PeerAnswer?> AskAtAsync(string peerAddress, PeerRequest request, TimeSpan? timeout = null)
    {
        request.Silo = settings.Silo;
        request.Address = settings.Address;
        request.Protocol = ChannelCodec.ProtocolVersion;
        return WithinAsync(peers.AskAsync(peerAddress, request), timeout ?? Timeout);
    }

    /// <summary>The state of a silo's bootstrap; null if it does not answer.</summary>
    public async Task<BootstrapAnswer?> AskBootstrapAsync(string peer) =>
        (await AskAsync(peer, new PeerRequest { Bootstrap = true }))?.Bootstrap;

    /// <summary>Reports of some silos on their replicas; those that do not answer are left out.</summary>
    /// <param name="silos">The silos to send the request to.</param>
    /// <param name="group">The replicas' group; null for all.</param>
    public async Task<IReadOnlyList<SiloReport>> ReportAsync(IEnumerable<string> silos, RaftGroupId? group = null)
    {
        var answers = await Task.WhenAll(
            silos
                .Distinct(StringComparer.Ordinal)
                .Select(peer => AskAsync(peer, new PeerRequest { Report = group?.ToString() ?? "" }))
        );
        return [.. answers.Select(answer => answer?.Report).OfType<SiloReport>()];
    }

    /// <summary>Sends the silo of the leader a request that only the leader can serve.</summary>
    public async Task<GroupOutcome> ActAsync(string leader, PeerRequest request)
    {
        var answer = await AskAsync(leader, request);
        return answer?.Outcome ?? ReplicaRequests.Refused(answer?.Failure ?? $"{leader} runs without Raft");
    }

    private static async Task<PeerAnswer?> FirstReportAsync(Task<PeerAnswer?> direct, List<Task<PeerAnswer?>> forwarded)
    {
        List<Task<PeerAnswer?>> open = [direct, .. forwarded];
        while (open.Count > 0)
        {
            var done = await Task.WhenAny(open).ConfigureAwait(false);
            if (await done.ConfigureAwait(false) is { Report: not null } answer)
            {
                return answer;
            }

            open.Remove(done);
        }

        return await direct.ConfigureAwait(false);
    }

    private Task<PeerAnswer?> AskDirectlyAsync(string peer, PeerRequest request, TimeSpan? timeout)
    {
        if (peer == settings.Silo)
        {
            return WithinAsync(own(request)!, timeout ?? Timeout);
        }

        return members.Find(peer) is { } found
            ? AskAtAsync(found, request, timeout)
            : Task.FromResult<PeerAnswer?>(Failed($"no address of the silo {peer} is known yet"));
    }

    private async Task<PeerAnswer?> WithinAsync(Task<PeerAnswer?> answer, TimeSpan timeout)
    {
        try
        {
            return await answer.WaitAsync(timeout, settings.Time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return Failed($"it has not answered within {timeout}");
        }
    }

    private static PeerAnswer Failed(string reason) => new() { Failure = reason };
}
