using System.Text.Json;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Migration;

/// <summary>A question to a silo about a provider's move.</summary>
/// <param name="Provider">The Raft provider.</param>
/// <param name="Follows">Whether the silo first reads the move state.</param>
/// <param name="AwaitsQuiet">Whether it then waits until it has no call of the other storage under way.</param>
/// <param name="Hurries">Whether its mirror omits a rest.</param>
/// <param name="Checks">Whether it lastly checks its counter in the other storage, or loads the ETags for that.</param>
internal sealed record MoveStatusQuery(
    string Provider,
    bool Follows = false,
    bool AwaitsQuiet = false,
    bool Hurries = false,
    bool Checks = false
);

/// <summary>What a silo declares and does for a move.</summary>
internal sealed record MoveActivity(
    bool IsOutward,
    RaftMoveReport? Copy,
    IReadOnlyList<RaftMoveProblem> Problems,
    int AwaitedInserts
);

/// <summary>What one silo has said about a move.</summary>
/// <param name="Silo">The silo.</param>
/// <param name="Activity">What it does for the move; null if it has not told any.</param>
/// <param name="Failure">Why it has not, as a clause.</param>
internal sealed record MoveReply(string Silo, MoveActivity? Activity, string Failure)
{
    /// <summary>Whether the silo is known to run without the move.</summary>
    public bool IsUndeclared { get; private init; }

    public static MoveReply Of(SiloReply<string> reply) =>
        reply switch
        {
            { Answer: [_, ..] json } => new(
                reply.Silo,
                JsonSerializer.Deserialize<MoveActivity>(json, JsonSerializerOptions.Web),
                ""
            ),
            { IsMissing: true } => new(reply.Silo, null, $"the silo {reply.Silo} does not answer: {reply.Reason}"),
            _ => new(reply.Silo, null, $"the silo {reply.Silo} does not declare the move") { IsUndeclared = true },
        };
}

/// <summary>Asks the running silos about a move.</summary>
internal sealed class MovePeers(string provider, FeaturePeers peers)
{
    /// <summary>How long a silo has to answer.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(4);

    /// <summary>Each silo's activity, or why it has not told any.</summary>
    public Task<MoveReply[]> AskAsync() => AskAsync(new(provider));

    /// <summary>Tells the silos that the move state has changed. One that misses this learns it from the catalog.</summary>
    public void Announce() => AskAsync(new(provider, Follows: true)).Ignore();

    /// <summary>Returns when each silo knows the move state and has no call of the other storage under way, or after a limit.</summary>
    public Task AwaitQuietAsync() => AskAsync(new(provider, Follows: true, AwaitsQuiet: true, Checks: true));

    /// <summary>Returns when each silo has recorded any setback that it can see, or after a limit.</summary>
    public Task CheckAsync() => AskAsync(new(provider, Checks: true));

    /// <summary>Returns when each silo has loaded its <see cref="OutstandingETags"/>, or after a limit.</summary>
    public Task AwaitETagsAsync() => AskAsync(new(provider, Follows: true, Checks: true));

    /// <summary>Like <see cref="AskAsync()"/>, and each silo's mirror begins its next round without a rest.</summary>
    public Task<MoveReply[]> HurryAsync() => AskAsync(new(provider, Hurries: true));

    private async Task<MoveReply[]> AskAsync(MoveStatusQuery question)
    {
        var request = new PeerRequest { Move = JsonSerializer.Serialize(question, JsonSerializerOptions.Web) };
        var replies = await peers.AskAllAsync(
            peers.Running,
            request,
            static one => one.HasMove ? one.Move : null,
            Timeout
        );
        return Array.ConvertAll(replies, MoveReply.Of);
    }
}
