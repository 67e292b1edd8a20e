using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Migration;

/// <summary>Runs a provider's move on a silo that declares it, and answers the other silos.</summary>
internal sealed class MoveHost
{
    private static readonly TimeSpan QuietLimit = MovePeers.Timeout * 3 / 4;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly MoveDriver _driver;
    private readonly MoveMirror _mirror;

    public MoveHost(ProviderMove move)
    {
        var peers = move.Peers;
        Move = move;
        Management = new(move, peers);
        _driver = new(move, peers);
        _mirror = new(move);
    }

    public ProviderMove Move { get; }

    public MoveManagement Management { get; }

    /// <summary>The host of a provider's move; null if this silo declares none.</summary>
    public static MoveHost? Find(IServiceProvider services, string name) =>
        services.GetKeyedService<IMoveOptions>(name)?.Move is null
            ? null
            : services.GetRequiredKeyedService<MoveHost>(name);

    /// <summary>Requires that a provider's groups have all its states, as listings, exports and imports assume.</summary>
    /// <exception cref="RaftException">Another storage has some or all of them.</exception>
    public static void RequireWhole(IServiceProvider services, string name)
    {
        if (!IsWhole(services, name))
        {
            throw new RaftException(
                $"Raft grain storage '{name}' cannot list, export or import states, because another grain storage has "
                    + "some or all of them. Finish a move in first; after a move out, use the other storage. "
                    + "'orleans-raft move status' shows the move."
            );
        }
    }

    /// <summary>Whether a provider's groups have all its states.</summary>
    public static bool IsWhole(IServiceProvider services, string name)
    {
        if (Find(services, name) is { } host)
        {
            return host.Move.State.IsWhole;
        }

        return ClusterMetadataStore.Of(services) is not { } metadataStore
            || !services.GetRequiredService<IFeatureHost>().IsOpen
            || metadataStore.Known.MoveOf(name) is not { IsWhole: false };
    }

    /// <summary>Grains wait for a switch from their silo's start on, and until its stop has deactivated them.</summary>
    public void RunWith(ISiloLifecycle lifecycle)
    {
        var work = new BackgroundWork(Move.Time);
        work.RunFrom(lifecycle, $"{nameof(MoveHost)} {Move.Provider}", SiloStages.UseOtherStorages, () =>
            Task.WhenAll(
                _driver.RunAsync(work.Stopping),
                _mirror.RunAsync(work.Stopping),
                Move.Monitor.RunAsync(work.Stopping)
            )
        );
    }

    public async Task<MoveActivity> AnswerAsync(MoveStatusQuery question)
    {
        if (question.Follows)
        {
            using var limit = new CancellationTokenSource(MovePeers.Timeout, Move.Time);
            await Move.ReadMoveStateAsync(limit.Token);
        }

        if (question.Hurries)
        {
            _mirror.Hurry();
        }

        if (question.AwaitsQuiet)
        {
            await Deadline
                .After(QuietLimit, Move.Time)
                .UntilAsync(() => !Move.HasOpenCalls, PollInterval, CancellationToken.None);
        }

        if (question.Checks && Move.State is { Phase: RaftMovePhase.Moving or RaftMovePhase.Returning } moveState)
        {
            using var limit = new CancellationTokenSource(MovePeers.Timeout, Move.Time);
            await Move.Monitor.CheckAsync(moveState, limit.Token);
        }
        else if (question.Checks)
        {
            await Move.Held.LoadAsync().WaitAsync(MovePeers.Timeout, Move.Time);
        }

        List<RaftMoveProblem> problems = [];
        if (Move.Monitor.Finding is { } finding)
        {
            var (cause, _, advice) = finding;
            problems.Add(new(null, $"The move is stuck, because {cause}. {advice}"));
        }

        if (_driver.Failure is { } reason)
        {
            problems.Add(new(null, reason));
        }

        return new(Move.Declared.IsOutward, _driver.Copy, [.. problems, .. _mirror.Problems], Move.Inserts.Awaited);
    }

    // The causes may name grains, so only the move's own status has them.
    public IEnumerable<Finding> Report()
    {
        var provider = $"'{Move.Provider}'";
        var other = $"'{Move.Other.Name}'";
        if (Move.Monitor.Finding is { } finding)
        {
            var (cause, failsCalls, _) = finding;
            var text = $"The move of {provider} is stuck, because {cause}.";
            yield return failsCalls
                ? Finding.Unavailable(text, Remedies.MoveStuck())
                : Finding.Degraded(text, Remedies.MoveStuck());
        }

        if (_driver.Stuck is { } moveState)
        {
            var work =
                moveState.Phase is RaftMovePhase.Moving
                    ? $"the pass through the states of {other}"
                    : "its present step";
            yield return Finding.Degraded(
                $"The move of {provider} is stuck, because {work} keeps failing.",
                Remedies.MoveStuck()
            );
        }

        if (_mirror.IsStuck)
        {
            yield return Finding.Degraded(
                $"The move of {provider} is stuck, because writing its changes to {other} keeps failing.",
                Remedies.MoveStuck()
            );
        }
    }
}
