using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Migration;

/// <summary>Runs a provider's move on a silo that declares it, and answers the other silos.</summary>
internal sealed class MigrationHost
{
    private static readonly TimeSpan QuietLimit = MigrationPeers.Timeout * 3 / 4;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly MigrationDriver _driver;
    private readonly MigrationMirror _mirror;

    public MigrationHost(ProviderMigration migration)
    {
        var peers = migration.Peers;
        Migration = migration;
        Management = new(migration, peers);
        _driver = new(migration, peers);
        _mirror = new(migration);
    }

    public ProviderMigration Migration { get; }

    public MigrationManagement Management { get; }

    /// <summary>Registers what a provider needs if its options turn out to declare a move.</summary>
    public static void Add(
        IServiceCollection services,
        string name,
        Func<IServiceProvider, string, ProviderMigration> create
    )
    {
        services.AddKeyedSingleton(name, (provider, _) => new MigrationHost(create(provider, name)));
        services.AddKeyedSingleton<IRaftMoveManagement>(name, (provider, _) =>
            Find(provider, name)?.Management
            ?? throw new RaftException(
                $"Raft grain storage '{name}' declares no move. Call MoveFrom or MoveTo on its options."
            )
        );
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider => new Start(provider, name));
        services.AddSingleton<IHealthFindings>(provider => new Start(provider, name));
    }

    /// <summary>The host of a provider's move; null if this silo declares none.</summary>
    public static MigrationHost? Find(IServiceProvider services, string name) =>
        services.GetKeyedService<IMigrationOptions>(name)?.Move is null
            ? null
            : services.GetRequiredKeyedService<MigrationHost>(name);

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
            return host.Migration.State.IsWhole;
        }

        return ClusterMetadataStore.Of(services) is not { } metadataStore
            || !services.GetRequiredService<IFeatureHost>().IsOpen
            || metadataStore.Known.MigrationOf(name) is not { IsWhole: false };
    }

    private static async Task<PeerAnswer> AnswerAsync(IServiceProvider services, PeerRequest request)
    {
        var question = JsonSerializer.Deserialize<MigrationStatusQuery>(request.Move, JsonSerializerOptions.Web)!;
        return new()
        {
            Move = Find(services, question.Provider) is { } host
                ? JsonSerializer.Serialize(await host.AnswerAsync(question), JsonSerializerOptions.Web)
                : "",
        };
    }

    private async Task<MigrationActivity> AnswerAsync(MigrationStatusQuery question)
    {
        if (question.Follows)
        {
            using var limit = new CancellationTokenSource(MigrationPeers.Timeout, Migration.Time);
            await Migration.ReadMigrationStateAsync(limit.Token);
        }

        if (question.Hurries)
        {
            _mirror.Hurry();
        }

        if (question.AwaitsQuiet)
        {
            await Deadline
                .After(QuietLimit, Migration.Time)
                .UntilAsync(() => !Migration.HasOpenCalls, PollInterval, CancellationToken.None);
        }

        if (
            question.Checks
            && Migration.State is { Phase: RaftMovePhase.Moving or RaftMovePhase.Returning } migrationState
        )
        {
            using var limit = new CancellationTokenSource(MigrationPeers.Timeout, Migration.Time);
            await Migration.Monitor.CheckAsync(migrationState, limit.Token);
        }
        else if (question.Checks)
        {
            await Migration.Held.LoadAsync().WaitAsync(MigrationPeers.Timeout, Migration.Time);
        }

        RaftMoveProblem[] finding = Migration.Monitor.Finding is var (cause, _, advice)
            ? [new(null, $"The move is stuck, because {cause}. {advice}")]
            : [];
        RaftMoveProblem[] failure = _driver.Failure is { } reason ? [new(null, reason)] : [];
        return new(
            Migration.Declared.IsOutward,
            _driver.Copy,
            [.. finding, .. failure, .. _mirror.Problems],
            Migration.Inserts.Awaited
        );
    }

    // The causes may name grains, so only the move's own status has them.
    private IEnumerable<Finding> Report()
    {
        var provider = $"'{Migration.Provider}'";
        var other = $"'{Migration.Other.Name}'";
        if (Migration.Monitor.Finding is var (cause, failsCalls, _))
        {
            var text = $"The move of {provider} is stuck, because {cause}.";
            yield return failsCalls
                ? Finding.Unavailable(text, Remedies.MoveStuck())
                : Finding.Degraded(text, Remedies.MoveStuck());
        }

        if (_driver.Stuck is { } migrationState)
        {
            var work =
                migrationState.Phase is RaftMovePhase.Moving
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

    private sealed class Start(IServiceProvider services, string name)
        : ILifecycleParticipant<ISiloLifecycle>,
            IHealthFindings
    {
        IEnumerable<Finding> IHealthFindings.Find() =>
            Find(services, name)?.Report() ?? new UndeclaredMigration(name, services).Report();

        public void Participate(ISiloLifecycle observer)
        {
            if (Find(services, name) is not { } host)
            {
                return;
            }

            var peers = services.GetRequiredService<IFeatureHost>().Peers;
            peers.Answer(PeerRequest.QuestionOneofCase.Move, request => AnswerAsync(services, request));

            // Grains wait for a switch from their silo's start on, and until its stop has deactivated them.
            var work = new BackgroundWork(host.Migration.Time);
            work.RunFrom(observer, $"{nameof(MigrationHost)} {name}", SiloStages.UseOtherStorages, () =>
                Task.WhenAll(
                    host._driver.RunAsync(work.Stopping),
                    host._mirror.RunAsync(work.Stopping),
                    host.Migration.Monitor.RunAsync(work.Stopping)
                )
            );
        }
    }
}
