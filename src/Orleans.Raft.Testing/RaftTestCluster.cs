using Orleans.TestingHost;

namespace Orleans.Raft.Testing;

/// <summary>
/// Silos and a client in the test's process, on real Orleans and the real providers, with all data in memory. It works
/// with any test framework. Tests that share a cluster must run one after another.
/// </summary>
/// <example>
/// <code>
/// using Orleans.Raft.Testing;
///
/// await using var test = await RaftTestCluster.StartAsync(1, silo =&gt; silo.UseRaft());
/// var cart = test.Client.GetGrain&lt;ICartGrain&gt;("c1");
/// </code>
/// </example>
public sealed class RaftTestCluster : IAsyncDisposable
{
    private const int MaxSilos = 9;
    private const int MaxAttempts = 10;

    private readonly Waits _waits = new();
    private readonly TestSilos _silos;
    private readonly TestData _data;

    private RaftTestCluster(int silos, Action<ISiloBuilder> configureSilo, Action<IClientBuilder>? configureClient)
    {
        Faults = new RaftFaults(_waits);
        _silos = new TestSilos(silos, _waits, Faults, configureSilo, configureClient);
        _data = new TestData(_silos, Faults, _waits);
    }

    /// <summary>A client of the cluster. It has the silos' Raft stream providers.</summary>
    public IClusterClient Client => Cluster.Client;

    /// <summary>The services of a running silo, such as a provider's <see cref="IRaftStorageCatalog"/>.</summary>
    public IServiceProvider Services => _silos.Services;

    /// <summary>Orleans' test cluster underneath. Its silos are called <c>s1</c>, <c>s2</c> and so on.</summary>
    public InProcessTestCluster Cluster => _silos.Cluster;

    /// <summary>Makes single writes and deliveries fail.</summary>
    public RaftFaults Faults { get; }

    /// <summary>
    /// The writes that the last <see cref="ExploreAsync"/> has seen and could not try with each fault, with the
    /// reasons. It also prints them to the standard error.
    /// </summary>
    public IReadOnlyList<string> UnexploredWrites { get; private set; } = [];

    /// <summary>How long each wait of this class may take before it throws a <see cref="TimeoutException"/>.</summary>
    /// <value>1 minute by default; more than zero, and up to a day.</value>
    public TimeSpan Timeout
    {
        get => _waits.Limit;
        set
        {
            ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(value, TimeSpan.Zero);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(value, TimeSpan.FromDays(1));
            _waits.Limit = value;
        }
    }

    /// <summary>Starts a cluster, and returns when all its groups and indexes work.</summary>
    /// <param name="silos">How many silos it has, 1 to 9. Killing one needs at least three.</param>
    /// <param name="configureSilo">Adds the application's providers and services to each silo. It needs no clustering,
    /// names, ports or directories.</param>
    /// <param name="configureClient">Configures the client; may be null.</param>
    /// <param name="cancellationToken">Ends the start.</param>
    public static async Task<RaftTestCluster> StartAsync(
        int silos,
        Action<ISiloBuilder> configureSilo,
        Action<IClientBuilder>? configureClient = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(silos, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(silos, MaxSilos);
        ArgumentNullException.ThrowIfNull(configureSilo);
        var test = new RaftTestCluster(silos, configureSilo, configureClient);
        try
        {
            await test.Cluster.DeployAsync(cancellationToken);
            await test.WaitUntilHealedAsync(cancellationToken);
            await test._silos.WaitForIndexesAsync(cancellationToken);
            return test;
        }
        catch
        {
            await test.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Compares the state classes of all Raft providers with their layouts in a file that you commit, as a silo does
    /// with those of its cluster when it starts. With the environment variable <c>ORLEANS_RAFT_UPDATE_SAMPLES=1</c>, it
    /// adds harmless changes to the file.
    /// </summary>
    /// <param name="file">A path, relative to the folder of the test project.</param>
    /// <exception cref="InvalidOperationException">A class would lose or misread stored states, or the file lacks its
    /// layout.</exception>
    public Task VerifyStateClassesAsync(string file = "state-samples.json")
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(file);
        return HistoryFile.VerifyAsync(
            Services,
            file,
            update: Environment.GetEnvironmentVariable(HistoryFile.Variable)?.Trim() is "1" or "true"
        );
    }

    /// <summary>
    /// Makes a call as a client does that does not give up: up to ten times, while its failure
    /// <see cref="RaftRetries.IsWorthRepeating">is worth repeating</see>.
    /// </summary>
    /// <param name="call">The call.</param>
    public static async Task RetryAsync(Func<Task> call)
    {
        ArgumentNullException.ThrowIfNull(call);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await call();
                return;
            }
            catch (Exception error) when (attempt < MaxAttempts && error.IsWorthRepeating())
            {
                await Task.Delay(TimeSpan.FromMilliseconds(attempt * attempt), Waits.Time);
            }
        }
    }

    /// <summary>
    /// Deactivates the application's grains, and deletes the states, journals, reminders, events, dead letters and
    /// explicit subscriptions. It discards undelivered events and cancels durable jobs. Other storage providers and
    /// custom state machines keep their data.
    /// </summary>
    /// <exception cref="InvalidOperationException">One of the <see cref="Faults"/> has hit nothing. The reset is
    /// complete.</exception>
    /// <exception cref="NotSupportedException">Durable jobs were scheduled without
    /// <c>UseRaftDurableJobs</c>.</exception>
    public async Task ResetAsync(CancellationToken cancellationToken = default)
    {
        Faults.DiscardsEvents = true;
        var unused = Faults.Clear();
        try
        {
            await _data.DeleteAllAsync(cancellationToken);
        }
        finally
        {
            Faults.DiscardsEvents = false;
        }

        if (unused is not null)
        {
            throw unused;
        }
    }

    /// <summary>
    /// Deactivates a grain and stores a state for it. Indexes and the change feed see that as any other write.
    /// </summary>
    /// <param name="grain">The grain.</param>
    /// <param name="state">What it finds when it activates. With <c>LogStorage</c>, the <c>List</c> of its
    /// events.</param>
    /// <param name="stateName">Needed only if the grain has several states of this class.</param>
    /// <param name="provider">Needed only if the grain's class does not declare the state.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ArgumentException">The grain has no such state, or it is in a journal.</exception>
    public async Task SeedStateAsync<T>(
        IAddressable grain,
        T state,
        string? stateName = null,
        string? provider = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(grain);
        await _data.SeedAsync(grain.GetGrainId(), state, stateName, provider, cancellationToken);
    }

    /// <summary>
    /// Reads a state as it is stored, without calling its grain. Returns the default if there is none.
    /// </summary>
    /// <inheritdoc cref="SeedStateAsync" path="/*[self::exception or self::param[@name!='state']]"/>
    public async Task<T?> ReadStateAsync<T>(
        IAddressable grain,
        string? stateName = null,
        string? provider = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(grain);
        return await _data.ReadAsync<T>(grain.GetGrainId(), stateName, provider, cancellationToken);
    }

    /// <summary>
    /// Waits until the outboxes are empty, all events of Raft streams are delivered and their handlers have ended. That
    /// includes the events which those handlers publish.
    /// </summary>
    /// <exception cref="TimeoutException">Events remain. The message has the error of a handler that keeps
    /// failing.</exception>
    /// <exception cref="InvalidOperationException">The test holds a delivery.</exception>
    public Task DrainAsync(CancellationToken cancellationToken = default) => _data.DrainAsync(cancellationToken);

    /// <summary>Ends a grain's activation, if it has one, so that its next call reads the stored state.</summary>
    public Task DeactivateAsync(IAddressable grain, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(grain);
        return _silos.DeactivateAsync(grain.GetGrainId(), cancellationToken);
    }

    /// <summary>The name of the silo on which a grain is active.</summary>
    /// <exception cref="InvalidOperationException">The grain is not active.</exception>
    public string SiloOf(IAddressable grain)
    {
        ArgumentNullException.ThrowIfNull(grain);
        return _silos.SiloOf(grain.GetGrainId())
            ?? throw new InvalidOperationException($"The grain {grain.GetGrainId()} is not active. Call it first.");
    }

    /// <summary>
    /// Stops a silo without warning, once the cluster has healed from earlier kills. Its replicas are lost, and its
    /// grains can store nothing more. Unlike after a crash, the other silos learn of it at once.
    /// </summary>
    /// <param name="name">The silo, such as <c>s1</c>.</param>
    /// <param name="cancellationToken">Ends the wait before the kill.</param>
    /// <exception cref="InvalidOperationException">The cluster has fewer than three silos, or one is stopped
    /// already.</exception>
    public Task KillSiloAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return _silos.KillAsync(name, cancellationToken);
    }

    /// <summary>Starts the killed silo again. It is empty, and gets new replicas from the others.</summary>
    /// <exception cref="InvalidOperationException">No silo is stopped.</exception>
    public Task RestartSiloAsync(CancellationToken cancellationToken = default) =>
        _silos.RestartAsync(cancellationToken);

    /// <summary>
    /// Waits until every group has a leader, and all replicas of the running silos are up to date. After a restart,
    /// that includes the new replicas.
    /// </summary>
    /// <exception cref="TimeoutException">It has not. The message names what is missing.</exception>
    public Task WaitUntilHealedAsync(CancellationToken cancellationToken = default) =>
        _silos.WaitUntilHealedAsync(cancellationToken);

    /// <summary>
    /// Runs a story without faults, and then once with each fault for each of its writes, deliveries, answers, and
    /// grains' requests for reminders, durable jobs and events. Every run begins with <see cref="ResetAsync"/> and ends
    /// with the check.
    /// </summary>
    /// <param name="story">What the application's callers do. If it throws an <see cref="OrleansException"/> after a
    /// fault, they have given up, and the check still runs.</param>
    /// <param name="check">Throws if an invariant is broken. It runs when the events have drained, and again after the
    /// grains with a state have crashed. So it must change nothing.</param>
    /// <param name="arrange">Runs before the story, without faults. Seed states and reset your fakes here. May be
    /// null.</param>
    /// <param name="maxFaults">How many faults one run may have, 1 to 3. Each further one multiplies the runs.</param>
    /// <param name="cancellationToken">Ends the exploration.</param>
    /// <returns>The plans that were run, all of which have passed.</returns>
    /// <exception cref="RaftExplorationException">A run has failed. The exception has its plan.</exception>
    /// <exception cref="InvalidOperationException">The story has no write or delivery, or does not repeat
    /// them.</exception>
    public Task<IReadOnlyList<string>> ExploreAsync(
        Func<Task> story,
        Func<Task> check,
        Func<Task>? arrange = null,
        int maxFaults = 1,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxFaults, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(maxFaults, 3);
        return RunAsync(ExplorerOf(story, check, arrange));

        async Task<IReadOnlyList<string>> RunAsync(Explorer explorer)
        {
            UnexploredWrites = [];
            var plans = await explorer.ExploreAsync(maxFaults, cancellationToken);
            UnexploredWrites = [.. explorer.Unexplored];
            await Console.Error.WriteAsync(
                string.Concat(UnexploredWrites.Select(static one => $"Not explored: {one}\n"))
            );
            return plans;
        }
    }

    /// <summary>Runs a story once, with the faults of a plan.</summary>
    /// <param name="plan">A plan as <see cref="ExploreAsync"/> prints it, such as <c>cart/c1 write 2:
    /// Conflict</c>.</param>
    /// <param name="story">As for <see cref="ExploreAsync"/>.</param>
    /// <param name="check">As for <see cref="ExploreAsync"/>.</param>
    /// <param name="arrange">As for <see cref="ExploreAsync"/>.</param>
    /// <param name="cancellationToken">Ends the run.</param>
    /// <exception cref="FormatException">The text is no plan.</exception>
    /// <exception cref="RaftExplorationException">The run has failed.</exception>
    /// <exception cref="InvalidOperationException">The story did not have an operation that the plan names.</exception>
    public Task ReplayAsync(
        string plan,
        Func<Task> story,
        Func<Task> check,
        Func<Task>? arrange = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(plan);
        return ExplorerOf(story, check, arrange).ReplayAsync(FaultPlan.Parse(plan), cancellationToken);
    }

    /// <summary>Stops the silos and the client.</summary>
    /// <exception cref="InvalidOperationException">One of the <see cref="Faults"/> has hit nothing.</exception>
    public async ValueTask DisposeAsync()
    {
        Faults.DiscardsEvents = true;
        var unused = Faults.Clear();

        // A graceful stop would hand over data that is about to be lost, and wait for a majority that has gone.
        await Cluster.KillClientAsync();
        await Task.WhenAll(Cluster.Silos.Select(silo => Cluster.KillSiloAsync(silo, CancellationToken.None)));
        await Cluster.DisposeAsync();
        if (unused is not null)
        {
            throw unused;
        }
    }

    private Explorer ExplorerOf(Func<Task> story, Func<Task> check, Func<Task>? arrange)
    {
        ArgumentNullException.ThrowIfNull(story);
        ArgumentNullException.ThrowIfNull(check);
        return new Explorer(
            this,
            _silos,
            _waits,
            new Story(arrange ?? (static () => Task.CompletedTask), story, check)
        );
    }
}
