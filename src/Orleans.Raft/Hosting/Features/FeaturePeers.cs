using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// The silos of the cluster as a feature sees them: which there are, and both ends of a question to them. A feature adds
/// its question and its answer to <c>peers.proto</c>. It calls <see cref="Answer"/> before its silo starts, and
/// <see cref="AskAllAsync"/> whenever it needs to know. This silo is asked like any other.
/// </summary>
internal sealed class FeaturePeers(LocalRaft raft, SiloDirectory silos)
{
    /// <inheritdoc cref="SiloDirectory.Members"/>
    public IReadOnlyDictionary<string, ClusterMember> Members => silos.Members;

    /// <inheritdoc cref="SiloDirectory.RunningFrom"/>
    public IEnumerable<string> Running => silos.RunningFrom(raft.Silo);

    /// <summary>Whether membership no longer shows a silo as living.</summary>
    public bool IsGone(string silo) => silos.IsGone(silo);

    /// <inheritdoc cref="SiloDirectory.ReadAnewAsync"/>
    public Task ReadMembersAsync(CancellationToken cancellationToken) => silos.ReadAnewAsync(cancellationToken);

    /// <summary>Whether Raft's channel to a silo works.</summary>
    public bool IsAlive(string silo) => raft.Opened.Channels.IsAlive(silo);

    /// <summary>Whether a silo answers only through other silos.</summary>
    public bool IsCut(string silo) => raft.Opened.Links.IsCut(silo);

    /// <inheritdoc cref="SiloDirectory.FindActive"/>
    public SiloAddress? FindActive(string silo) => silos.FindActive(silo);

    /// <inheritdoc cref="FeatureRequestHandlers.Set"/>
    public void Answer(PeerRequest.QuestionOneofCase kind, Func<PeerRequest, Task<PeerAnswer>> handler) =>
        raft.Answers.Set(kind, handler);

    /// <summary>Asks one silo. Its failure or silence is a reply, and no exception.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="request">The question.</param>
    /// <param name="read">Takes the answer out of its envelope; null if that has none.</param>
    /// <param name="timeout">By default <see cref="PeerClient.Timeout"/>.</param>
    public async Task<SiloReply<T>> AskAsync<T>(
        string silo,
        PeerRequest request,
        Func<PeerAnswer, T?> read,
        TimeSpan? timeout = null
    ) => SiloReplies.Of(silo, await raft.Opened.Peers.AskAsync(silo, request, timeout), read);

    /// <summary>Like <see cref="AskAsync"/> for several silos at once, with the replies in their order.</summary>
    public Task<SiloReply<T>[]> AskAllAsync<T>(
        IEnumerable<string> asked,
        PeerRequest request,
        Func<PeerAnswer, T?> read,
        TimeSpan? timeout = null
    ) =>
        // Sending writes into the request, which this silo's own handler may be reading by then.
        SiloReplies.AskAllAsync(asked, silo => raft.Opened.Peers.AskAsync(silo, request.Clone(), timeout), read);
}
