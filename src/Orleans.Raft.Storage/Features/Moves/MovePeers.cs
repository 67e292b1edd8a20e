using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Moves;

/// <summary>A question to a silo about a provider's move.</summary>
/// <param name="Provider">The Raft provider.</param>
/// <param name="Follows">Whether the silo first reads the note.</param>
/// <param name="AwaitsQuiet">Whether it then waits until it has no call of the other storage under way.</param>
/// <param name="Hurries">Whether its mirror omits a rest.</param>
/// <param name="Checks">Whether it lastly checks its counter in the other storage, or loads the ETags for that.</param>
internal sealed record MoveQuestion(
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

/// <summary>Asks the running silos about a move.</summary>
internal sealed class MovePeers(string provider, IServiceProvider services)
{
    /// <summary>How long a silo has to answer.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(4);

    private const string Undeclared = "does not declare the move";

    /// <summary>Whether a failure of <see cref="AskAsync()"/> is that of a silo which runs without the move.</summary>
    public static bool IsUndeclared(string failure) => failure.EndsWith(Undeclared, StringComparison.Ordinal);

    /// <summary>Each silo's activity, or why it has not told any.</summary>
    public Task<(string Silo, MoveActivity? Activity, string Failure)[]> AskAsync() => AskAsync(new(provider));

    /// <summary>Tells the silos that the note has changed. One that misses this learns it from the catalog.</summary>
    public void Announce() => AskAsync(new(provider, Follows: true)).Ignore();

    /// <summary>Returns when each silo knows the note and has no call of the other storage under way, or after a limit.</summary>
    public Task AwaitQuietAsync() => AskAsync(new(provider, Follows: true, AwaitsQuiet: true, Checks: true));

    /// <summary>Returns when each silo has recorded any setback that it can see, or after a limit.</summary>
    public Task CheckAsync() => AskAsync(new(provider, Checks: true));

    /// <summary>Returns when each silo has loaded its <see cref="HeldETags"/>, or after a limit.</summary>
    public Task AwaitETagsAsync() => AskAsync(new(provider, Follows: true, Checks: true));

    /// <summary>Like <see cref="AskAsync()"/>, and each silo's mirror begins its next round without a rest.</summary>
    public Task<(string Silo, MoveActivity? Activity, string Failure)[]> HurryAsync() =>
        AskAsync(new(provider, Hurries: true));

    private Task<(string Silo, MoveActivity? Activity, string Failure)[]> AskAsync(MoveQuestion question)
    {
        var text = JsonSerializer.Serialize(question, JsonSerializerOptions.Web);
        var local = services.GetRequiredService<LocalRaft>();
        return Task.WhenAll(services.GetRequiredService<SiloDirectory>().RunningFrom(local.Silo).Select(AskOneAsync));

        async Task<(string, MoveActivity?, string)> AskOneAsync(string silo) =>
            await local.Opened.Peers.AskAsync(silo, new PeerRequest { Move = text }, Timeout) switch
            {
                { Move: [_, ..] answer } => (
                    silo,
                    JsonSerializer.Deserialize<MoveActivity>(answer, JsonSerializerOptions.Web),
                    ""
                ),
                null or { HasMove: true } => (silo, null, $"the silo {silo} {Undeclared}"),
                var failed => (silo, null, $"the silo {silo} does not answer: {failed.Failure.TrimEnd('.')}"),
            };
    }
}
