using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// A silo's Raft host on its own: the services of a silo that is never started, and the stages of its life one by one.
/// </summary>
[Trait("Pace", "Light")]
public sealed class HostLifeTests : ILogStoreFactory, IStateStoreFactory, ISiloLifecycle
{
    private readonly GatedLogStore _disk = new(new MemoryLogStore());
    private IStateStore _states = new MemoryStateStore();
    private readonly SortedList<int, ILifecycleObserver> _stages = [];
    private RaftHost _host = null!;
    private SiloDirectory _silos = null!;
    private int _electionTicks = RaftOptions.DefaultElectionTicks;
    private string? _family;
    private int _factor = 1;
    private TimeSpan _replacementDelay;
    private readonly LeapingTime _time = new();
    private int _familyGroups = 1;
    private Func<IStateMachine> _machine = static () => new SumMachine();
    private int _maxMessageBytes = 100 << 20;
    private readonly Lines _lines = new();

    public int HighestCompletedStage => throw new NotSupportedException();

    public int LowestStoppedStage => throw new NotSupportedException();

    [Fact]
    public async Task A_start_that_fails_before_the_endpoint_answers_ends_though_replicas_were_told_something()
    {
        await FoundAsync("s1");
        await StartAsync();
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        meta.Replica!.PostFault("its disk has failed");
        await _host.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(10));
    }

    [Fact]
    public async Task A_silo_whose_disk_hangs_can_be_stopped()
    {
        await FoundAsync("s1");
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        _disk.Hang();
        await _stages.Values[1].OnStart(CancellationToken.None);

        // It notes that it registers.
        Assert.True(SpinWait.SpinUntil(() => _disk.HeldCount > 0, TimeSpan.FromSeconds(10)));
        await _host.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20));
    }

    [Fact]
    public async Task An_entry_that_faulted_its_replica_does_not_keep_the_log_of_all_groups_for_ever()
    {
        await FoundAsync("s1");
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        await meta.Client.ProposeAsync(
            MetaCodec.Encode(
                new MetaCommand.Announce(new SiloBinding(default, "s2", Guid.NewGuid(), 5, Guid.NewGuid()))
            ),
            CancellationToken.None
        );
        Assert.Equal(1, meta.Log!.Reader.FirstIndex);
        Assert.True(await meta.Replica!.SaveAsync());

        // It read the entry before the log did.
        meta.Replica.PostFault("entry 1/2 can't be read");
        _disk.DamagedGroups = [CatalogGroups.MetaId];
        Assert.True(SpinWait.SpinUntil(() => meta.Log.Reader.FirstIndex > 1, TimeSpan.FromSeconds(20)));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_faulted_replica_that_keeps_the_log_of_all_groups_is_told_of_once()
    {
        await FoundAsync("s1");
        await StartAsync();
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        _host.StartOn(PoolScheduler.Instance);
        meta.Replica!.PostFault("entry 1/2 can't be read");
        Assert.True(SpinWait.SpinUntil(() => meta.Replica.Fault is not null, TimeSpan.FromSeconds(10)));

        // It has applied nothing yet, so nothing may be cut.
        _disk.DamagedGroups = [CatalogGroups.MetaId];
        await _host.Opened.Compactor.RunOnceAsync(CancellationToken.None);
        await _host.Opened.Compactor.RunOnceAsync(CancellationToken.None);
        Assert.Single(_lines.All, line => line.Contains("can no longer be compacted", StringComparison.Ordinal));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_sector_that_cannot_be_read_under_rows_that_nobody_needs_does_not_keep_the_silo_from_starting()
    {
        await FoundAsync("s1");
        _states = new UnreadableStates(new IOException("IO error: while pread offset 0: Input/output error"));
        await StartAsync();
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out _));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Logs_of_many_groups_take_no_more_room_together_than_a_disk_has()
    {
        (_family, _familyGroups) = ("orders", 100);
        await FoundAsync("s1");
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.Equal(100, await _host.Finder.CountAsync("orders", CancellationToken.None));
        Assert.True(
            SpinWait.SpinUntil(() => _host.TryFind(new RaftGroupId("orders", 99), out _), TimeSpan.FromSeconds(10))
        );
        await _host.Opened.Compactor.RunOnceAsync(CancellationToken.None);
        Assert.InRange(_host.Opened.Shared.MaxLogBytes, 16 << 20, (4L << 30) / 100);
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_silo_with_a_replica_that_does_not_come_back_from_the_disk_can_be_stopped()
    {
        await FoundAsync("s1");
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        using var disk = new ManualResetEventSlim();
        meta.Replica!.Post(new ReplicaWork(ReplicaWorkKind.Action, Payload: (Action)(() => disk.Wait())));
        await _host.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(30));
        Assert.False(meta.Replica.Stopped.IsCompleted);
        disk.Set();
        await meta.Replica.Stopped;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_silo_closes_its_stores_though_a_driver_does_not_take_the_cancellation(bool isThrown)
    {
        await FoundAsync("s1");
        await StartAsync();
        using var database = new ManualResetEventSlim();
        var stopping = _host.Opened.Shared.Stopping;
        stopping.Register(() =>
        {
            if (isThrown)
            {
                throw new InvalidOperationException("the statement is not known any more");
            }

            database.Wait();
        });
        await _host.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20));
        database.Set();
        Assert.Single(_lines.All, line => line.Contains("store is closed", StringComparison.Ordinal));
        Assert.Equal(
            isThrown ? 1 : 0,
            _lines.All.Count(line => line.Contains("stop cancelled it", StringComparison.Ordinal))
        );
    }

    [Fact]
    public async Task A_silo_hears_the_others_though_a_command_that_it_replays_at_its_start_does_not_return()
    {
        await RunFamilyAsync(groups: 1);
        var id = new RaftGroupId("orders", 0);
        await AddAsync(await _host.Finder.FindAsync(id, CancellationToken.None), 1);
        await _host.DisposeAsync();

        using var mayApply = new ManualResetEventSlim();
        var machine = new HangingMachine(mayApply);
        _machine = () => machine;
        await StartAsync();
        Assert.True(_host.TryFind(id, out var group));

        // Kept until the endpoint answers.
        group.Replica!.PostTick();
        var endpoint = new ExclusiveScheduler();
        _host.StartOn(endpoint);
        Assert.True(
            SpinWait.SpinUntil(
                () =>
                {
                    group.Replica.PostTick();
                    return machine.IsApplying;
                },
                TimeSpan.FromSeconds(10)
            )
        );
        await AssertRunsAsync(endpoint);
        mayApply.Set();
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_silo_hears_the_others_though_a_replica_without_its_grain_hangs(bool hadGrain)
    {
        var endpoint = new ExclusiveScheduler();
        await RunFamilyAsync(groups: 1, endpoint);
        var group = await _host.Finder.FindAsync(new RaftGroupId("orders", 0), CancellationToken.None);
        if (hadGrain)
        {
            var grain = new ExclusiveScheduler();
            _host.Scheduling.Attach(group.Descriptor.Id, grain);
            _host.Scheduling.Detach(group.Descriptor.Id, grain);
        }

        using var mayGoOn = new ManualResetEventSlim();
        await HangAsync(group.Replica!, mayGoOn);
        await AssertRunsAsync(endpoint);
        mayGoOn.Set();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_replica_that_hangs_and_is_to_start_anew_keeps_no_other_from_it_and_does_so_once_it_can()
    {
        var meta = await RunFamilyAsync(groups: 2);
        var hanging = await _host.Finder.FindAsync(new RaftGroupId("orders", 0), CancellationToken.None);
        var former = hanging.Replica!;
        using var mayGoOn = new ManualResetEventSlim();
        await HangAsync(former, mayGoOn);

        // The wish was withdrawn: the catalog does not have it.
        hanging.Skipped = [new SkippedCommand(hanging.Descriptor.Id, 1_000, 0)];
        Assert.True(SpinWait.SpinUntil(() => hanging.Skipped.IsEmpty, TimeSpan.FromSeconds(10)));

        var (other, caller, _) = await PoisonAsync(1);
        await caller.CancelAsync();
        await ProposeTogetherAsync(meta, WishFor(other));
        Assert.Equal(5, await AddAsync(other, 5));

        Assert.Same(former, hanging.Replica);
        mayGoOn.Set();
        Assert.True(SpinWait.SpinUntil(() => hanging.Replica != former, TimeSpan.FromSeconds(10)));
        Assert.Equal(5, await AddAsync(hanging, 5));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Replicas_that_hang_do_not_keep_the_logs_of_all_others_from_being_cut()
    {
        await RunFamilyAsync(groups: 4);
        var groups = await Task.WhenAll(
            Enumerable
                .Range(0, 4)
                .Select(i => _host.Finder.FindAsync(new RaftGroupId("orders", i), CancellationToken.None))
        );
        await AddAsync(groups[0], 1);
        using var mayGoOn = new ManualResetEventSlim();
        foreach (var replica in groups[1..].Select(group => group.Replica!))
        {
            await HangAsync(replica, mayGoOn);
            while (!replica.IsHanging)
            {
                replica.PostTick();
            }
        }

        // Due whatever they hold.
        _disk.DamagedGroups = [.. groups.Select(group => group.Descriptor.Id)];
        await _host.Opened.Compactor.RunOnceAsync(CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(10));
        Assert.True(SpinWait.SpinUntil(() => groups[0].Log!.Reader.FirstIndex > 1, TimeSpan.FromSeconds(10)));
        mayGoOn.Set();
        await _host.DisposeAsync();
    }

    // As a state machine does that does not return.
    private static Task HangAsync(Replica replica, ManualResetEventSlim mayGoOn)
    {
        var hangs = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Action hang = () =>
        {
            hangs.SetResult();
            mayGoOn.Wait();
        };
        replica.Post(new ReplicaWork(ReplicaWorkKind.Action, Payload: hang));
        return hangs.Task.WaitAsync(TimeSpan.FromSeconds(10));
    }

    private static Task AssertRunsAsync(IReplicaScheduler scheduler)
    {
        var hasRun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        scheduler.Post(_ => hasRun.SetResult(), null);
        return hasRun.Task.WaitAsync(TimeSpan.FromSeconds(10));
    }

    [Fact]
    public async Task A_silo_with_an_empty_directory_is_not_refused_because_the_catalog_at_hand_is_older_than_its_binding()
    {
        await FoundAsync("s0");
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        Assert.True(
            SpinWait.SpinUntil(
                () =>
                {
                    meta.Replica!.PostTick();
                    return meta.Replica.IsLeader;
                },
                TimeSpan.FromSeconds(10)
            )
        );
        var former = new SiloBinding(default, "s1", Guid.NewGuid(), 5, Guid.NewGuid());
        await meta.Client.ProposeAsync(MetaCodec.Encode(new MetaCommand.Announce(former)), CancellationToken.None);
        await _host.DisposeAsync();

        // All silos start anew: nobody has applied anything when the catalog is first looked at.
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        _host.Opened.Registration.HadReplicas = false;
        await _stages.Values[1].OnStart(CancellationToken.None);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (_host.GetHealth().Waits is { } waits)
        {
            Assert.False(limit.IsCancellationRequested, waits);
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }

        await _host.DisposeAsync();
    }

    [Fact]
    public async Task While_all_silos_stop_one_that_is_silent_for_a_moment_is_not_gone_and_may_need_this_one()
    {
        _electionTicks = 20_000;
        await FoundAsync("s1", ["s2"]);
        await StartAsync();
        _host.Opened.OpenChannels();

        // Its address is known, and membership does not show it as active any more.
        _silos.Heard("s2", "127.0.0.1:2@1");
        Assert.False(_host.Opened.Exit.IsGone("s2"));
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        Assert.False(_host.Opened.Exit.IsNeeded(meta));
        PhaseOf(_host.Opened.Channels.To("s2")!) = SiloShutdownPhase.Stopping;
        Assert.True(_host.Opened.Exit.IsNeeded(meta));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_silo_is_not_restarted_again_and_again_because_a_saved_state_can_not_be_loaded()
    {
        await FoundAsync("s1");
        var log = await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        var saved = new StateBatch(_states, log.Generation)
        {
            Applied = new AppliedState(new EntryId(1, 1), ConfState.Of([new ReplicaId(1)])),
        };
        saved.Put(StateKeys.OfSaved(0), [0xff]);
        await _states.WriteAsync(saved);
        await StartAsync();
        var health = _host.GetHealth();
        Assert.Contains("saved state", Assert.Single(health.Faulted).Value, StringComparison.Ordinal);
        Assert.False(health.MayRestartHelp);
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Silos_that_are_silent_or_stopping_do_not_count_for_the_majority_that_another_one_needs_to_stop()
    {
        _electionTicks = 20_000;
        await FoundAsync("s1", ["s2", "s3", "s4", "s5"]);
        await StartAsync();
        _host.Opened.OpenChannels();
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        IsStopping("s5");
        Answers("s4", SiloShutdownPhase.Running);
        Answers("s3", SiloShutdownPhase.Running);
        Assert.True(_host.Opened.Exit.IsNeeded(meta));
        Answers("s2", SiloShutdownPhase.Running);
        Assert.False(_host.Opened.Exit.IsNeeded(meta));
        IsStopping("s2");
        Assert.True(_host.Opened.Exit.IsNeeded(meta));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_silo_that_alone_votes_after_a_recovery_is_needed_until_all_others_have_stopped()
    {
        await FoundAsync("s1", ["s2", "s3"], areLost: true);
        await StartAsync();
        _host.Opened.OpenChannels();
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        IsStopping("s2");
        IsStopping("s3");
        Assert.True(_host.Opened.Exit.IsNeeded(meta));
        PhaseOf(_host.Opened.Channels.To("s2")!) = PhaseOf(_host.Opened.Channels.To("s3")!) = SiloShutdownPhase.Drained;
        Assert.False(_host.Opened.Exit.IsNeeded(meta));
        await _host.DisposeAsync();
    }

    private void IsStopping(string silo) => Answers(silo, SiloShutdownPhase.Stopping);

    private void Answers(string silo, SiloShutdownPhase phase)
    {
        var channel = _host.Opened.Channels.To(silo)!;
        LifeOf(channel) = new StoreIdentity(Guid.NewGuid(), 1);
        PhaseOf(channel) = phase;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_peerIncarnation")]
    private static extern ref StoreIdentity LifeOf(ChannelSender channel);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_peerPhase")]
    private static extern ref SiloShutdownPhase PhaseOf(ChannelSender channel);

    [Fact]
    public async Task The_span_of_a_command_is_not_left_to_its_caller_as_the_parent_of_all_that_follows()
    {
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == RaftMetrics.Name,
            Sample = static (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
        };
        ActivitySource.AddActivityListener(listener);
        await FoundAsync("s1");
        await StartAsync();
        var before = Activity.Current;
        var command = _host.Groups.GetGroup("none", 0).ProposeAsync(default, new CancellationToken(canceled: true));
        Assert.Same(before, Activity.Current);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await command);
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_recovered_silo_takes_its_grains_last_writes_though_the_others_have_not_come_back()
    {
        await FoundAsync("s1", ["s2", "s3"], areLost: true);
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        Assert.True(SpinWait.SpinUntil(() => meta.Replica!.IsLeader, TimeSpan.FromSeconds(10)));

        // As at each tick while the silo stops.
        _host.Opened.Channels.Phase = SiloShutdownPhase.Stopping;
        _host.Opened.Exit.FailCallsWithoutMajority();
        await meta.Client.ProposeAsync(MetaCodec.Encode(new MetaCommand.Move()), CancellationToken.None);
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_new_family_is_not_born_on_silos_that_held_nothing_and_are_gone(int factor)
    {
        await FoundAsync("s1");
        await AnnounceAsync("worker-a", "worker-b");
        (_family, _factor) = ("orders", factor);
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.Equal(1, await _host.Finder.CountAsync("orders", CancellationToken.None));
        Assert.Equal(["s1"], Assert.Single(_host.Finder.Created).Silos.AsEnumerable());
        Assert.True(SpinWait.SpinUntil(() => CatalogHere().Silos.Length == 1, TimeSpan.FromSeconds(20)));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_silo_that_was_gone_when_a_new_family_was_born_is_in_service_again_once_it_is_back()
    {
        await FoundAsync("s1");
        await WishAsync(
            Newcomer("s2"),
            new MetaCommand.Move { Retire = "s1" },
            new MetaCommand.Move { Admit = "s1" },
            new MetaCommand.Move { Retire = "s1", IsGone = true }
        );
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.True(
            SpinWait.SpinUntil(
                () => CatalogHere().Silos[0] is { OpenCounter: > 0, IsRetired: false, IsGone: false },
                TimeSpan.FromSeconds(20)
            )
        );
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_silo_that_was_removed_is_not_in_service_again_because_it_still_believes_that_it_was_only_gone()
    {
        await FoundAsync("s1");
        await WishAsync(Newcomer("s2"), new MetaCommand.Move { Retire = "s1" });
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.True(SpinWait.SpinUntil(() => CatalogHere().Silos[0].OpenCounter > 0, TimeSpan.FromSeconds(20)));
        var catalog = CatalogHere();
        var former = catalog with { Silos = catalog.Silos.SetItem(0, catalog.Silos[0] with { IsGone = true }) };
        await _host.Opened.Registration.ReadmitAsync(former, CancellationToken.None);
        Assert.True(CatalogHere().Silos[0].IsRetired);
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(1, 3, 0)]
    [InlineData(2, 3, 1)]
    [InlineData(3, 3, 0)]
    [InlineData(4, 3, 0)]
    [InlineData(2, 5, 1)]
    [InlineData(3, 5, 2)]
    public void A_new_family_is_born_on_no_more_silos_that_are_gone_than_its_groups_can_do_without(
        int here,
        int factor,
        int spared
    ) => Assert.Equal(spared, ClusterPlanner.CountAbsentHolders(here, factor));

    [Fact]
    public async Task A_silo_that_has_only_just_gone_is_not_forgotten_though_the_one_that_misses_it_has_run_for_long()
    {
        await FoundAsync("s1");
        await AnnounceAsync("worker");
        (_family, _replacementDelay) = ("orders", TimeSpan.FromHours(1));
        await StartAsync();
        _time.Leap(TimeSpan.FromHours(2));
        _host.StartOn(PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.Equal(1, await _host.Finder.CountAsync("orders", CancellationToken.None));
        Assert.Equal(["s1"], Assert.Single(_host.Finder.Created).Silos.AsEnumerable());
        Assert.NotNull(CatalogHere().BindingOf("worker"));

        _time.Leap(TimeSpan.FromHours(2));
        Assert.True(SpinWait.SpinUntil(() => CatalogHere().BindingOf("worker") is null, TimeSpan.FromSeconds(20)));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Groups_that_stopped_go_on_though_the_wishes_to_pass_over_their_commands_share_an_entry()
    {
        var meta = await RunFamilyAsync(groups: 2);
        var first = await PoisonAsync(0);
        Assert.Equal(
            1,
            await AddAsync(await _host.Finder.FindAsync(new RaftGroupId("orders", 1), CancellationToken.None), 1)
        );
        var second = await PoisonAsync(1);
        await first.Caller.CancelAsync();
        await second.Caller.CancelAsync();
        await ProposeTogetherAsync(meta, WishFor(first.Group), WishFor(second.Group));
        Assert.Equal(5, await AddAsync(first.Group, 5));
        Assert.Equal(6, await AddAsync(second.Group, 5));

        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_command_that_was_passed_over_while_its_caller_waits_is_not_sent_anew()
    {
        var meta = await RunFamilyAsync(groups: 1);
        var (group, _, poison) = await PoisonAsync(0);
        await ProposeTogetherAsync(meta, WishFor(group));
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => poison);
        Assert.Equal(5, await AddAsync(group, 5));
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Who_asks_for_the_catalog_in_the_middle_of_an_entry_hears_of_all_that_the_entry_changes()
    {
        _replacementDelay = TimeSpan.FromHours(1);
        var meta = await RunFamilyAsync(groups: 1);
        var gate = new Lock();
        var heard = CatalogHere();
        MachineOf((MemoryReplicaState)StateOf(meta.Replica!)).Changed += _ => Ask();
        await ProposeTogetherAsync(meta, Newcomer("worker-a"), Newcomer("worker-b"));
        Assert.True(
            SpinWait.SpinUntil(
                () => Ask().Select(silo => silo.Silo).Order().SequenceEqual(["s1", "worker-a", "worker-b"]),
                TimeSpan.FromSeconds(10)
            )
        );
        await _host.DisposeAsync();

        // As a silo without a replica of the meta group does, once a second.
        SiloBinding[] Ask()
        {
            lock (gate)
            {
                if (_host.Opened.Catalog.Answer(heard.Version).Catalog is { IsEmpty: false } newer)
                {
                    heard = MetaCodec.ReadCatalog(newer.Memory);
                }

                return [.. heard.Silos];
            }
        }
    }

    [Fact]
    public async Task What_is_gathered_into_one_entry_fits_a_message_between_silos()
    {
        _maxMessageBytes = 1 << 20;
        await RunFamilyAsync(groups: 1);
        var group = await _host.Finder.FindAsync(new RaftGroupId("orders", 0), CancellationToken.None);
        Task[] commands;
        lock (GateOf(group.Client))
        {
            commands =
            [
                .. Enumerable
                    .Range(0, 40)
                    .Select(_ => group.Client.ProposeAsync(new byte[61_000], CancellationToken.None)),
            ];
        }

        await Task.WhenAll(commands);
        var entries = new List<Entry>();
        var log = group.Log!.Reader;
        Assert.True(log.TryRead(log.FirstIndex, log.LastIndex + 1, long.MaxValue, entries));
        Assert.InRange(entries.Max(entry => entry.Data.Length), 61_000, _host.Opened.Shared.MaxFrameBytes - 1_000);
        await _host.DisposeAsync();
    }

    // The silo alone has a family of groups and has registered.
    private async Task<GroupRuntime> RunFamilyAsync(int groups, IReplicaScheduler? endpoint = null)
    {
        (_family, _familyGroups) = ("orders", groups);
        await FoundAsync("s1");
        await StartAsync();
        _host.StartOn(endpoint ?? PoolScheduler.Instance);
        await _stages.Values[1].OnStart(CancellationToken.None);
        Assert.Equal(groups, await _host.Finder.CountAsync("orders", CancellationToken.None));
        return await _host.Finder.FindAsync(CatalogGroups.MetaId, CancellationToken.None);
    }

    private async Task<(GroupRuntime Group, CancellationTokenSource Caller, Task Command)> PoisonAsync(int index)
    {
        var group = await _host.Finder.FindAsync(new RaftGroupId("orders", index), CancellationToken.None);
        var caller = new CancellationTokenSource();
        var command = group.Client.ProposeAsync(SumMachine.Bytes(long.MinValue), caller.Token);
        Assert.True(SpinWait.SpinUntil(() => group.Replica!.StoppedAt is not null, TimeSpan.FromSeconds(10)));
        return (group, caller, command);
    }

    private static async Task<long> AddAsync(GroupRuntime group, long number) =>
        SumMachine.Number(await group.Client.ProposeAsync(SumMachine.Bytes(number), CancellationToken.None));

    private static MetaCommand.Skip WishFor(GroupRuntime group) =>
        new(new SkippedCommand(group.Descriptor.Id, group.Replica!.StoppedAt!.Entry, group.Replica.StoppedAt.Offset));

    // The client sends nothing while somebody has its lock, so all of them come into one entry.
    private static async Task ProposeTogetherAsync(GroupRuntime meta, params MetaCommand[] commands)
    {
        Task<ReadOnlyMemory<byte>>[] answers;
        lock (GateOf(meta.Client))
        {
            answers =
            [
                .. commands.Select(command =>
                    meta.Client.ProposeAsync(MetaCodec.Encode(command), CancellationToken.None)
                ),
            ];
        }

        Assert.All(await Task.WhenAll(answers), answer => Assert.Null(MetaMachine.RefusalOf(answer)));
    }

    private static MetaMachine MachineOf(MemoryReplicaState state) => (MetaMachine)StateMachineOf(state);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_machine")]
    private static extern ref IStateMachine StateMachineOf(MemoryReplicaState state);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_state")]
    private static extern ref ReplicaState StateOf(Replica replica);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_gate")]
    private static extern ref Lock GateOf(GroupClient client);

    private Catalog CatalogHere() => _host.Opened.Catalog.Current!;

    private static MetaCommand.Announce Newcomer(string silo) =>
        new(new SiloBinding(default, silo, Guid.NewGuid(), 1, Guid.NewGuid()) { FeatureLevel = FeatureLevels.Known });

    // Silos that were there in an earlier life of this one.
    private Task AnnounceAsync(params string[] silos) => WishAsync([.. silos.Select(Newcomer)]);

    // In an earlier life. The silo does not register in it: this store does not count how often it was opened,
    // and the next life would be refused.
    private async Task WishAsync(params MetaCommand[] commands)
    {
        await StartAsync();
        _host.StartOn(PoolScheduler.Instance);
        Assert.True(_host.TryFind(CatalogGroups.MetaId, out var meta));
        Assert.True(
            SpinWait.SpinUntil(
                () =>
                {
                    meta.Replica!.PostTick();
                    return meta.Replica.IsLeader;
                },
                TimeSpan.FromSeconds(10)
            )
        );
        foreach (var command in commands)
        {
            await meta.Client.ProposeAsync(MetaCodec.Encode(command), CancellationToken.None);
        }

        await _host.DisposeAsync();
    }

    // The directory of a silo that lost it is empty. Here the meta group's replica, which stands in for those of other
    // silos, is in it.
    private async Task StartAsync()
    {
        _stages.Clear();
        var builder = Host.CreateApplicationBuilder();
        builder.UseOrleans(orleans =>
            orleans
                .UseLocalhostClustering()
                .AddRaft(options =>
                    (options.ReplacementDelay, options.ElectionTicks) = (_replacementDelay, _electionTicks)
                )
                .Configure<SiloOptions>(options => options.SiloName = "s1")
        );
        builder.Services.Configure<SiloMessagingOptions>(options => options.MaxMessageBodySize = _maxMessageBytes);
        builder.Services.AddKeyedSingleton<TimeProvider>(TimeProviderNames.SystemTimers, _time);
        builder.Services.AddSingleton<ILogStoreFactory>(this);
        builder.Services.AddSingleton<IStateStoreFactory>(this);
        builder.Services.AddSingleton<ILoggerProvider>(_lines);

        if (_family is not null)
        {
            builder.Services.AddRaftGroup(
                _family,
                (_, _) => _machine(),
                options => (options.Groups, options.ReplicationFactor) = (_familyGroups, _factor)
            );
        }

        // Never disposed: what was never started holds nothing, and a host that hangs would hang the test.
        var services = builder.Build().Services;
        _silos = services.GetRequiredService<SiloDirectory>();
        _host = services.GetRequiredService<RaftHost>();
        _host.Participate(this);
        await _stages.Values[0].OnStart(CancellationToken.None);
    }

    ValueTask<ILogStore> ILogStoreFactory.OpenAsync(LogStoreSettings settings, CancellationToken cancellationToken) =>
        new(_disk);

    ValueTask<IStateStore> IStateStoreFactory.OpenAsync(
        LogStoreSettings settings,
        ILogStore log,
        CancellationToken cancellationToken
    ) => new(_states);

    public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
    {
        _stages.Add(stage, observer);
        return new MemoryStream();
    }

    // The silo has the first replica of a cluster that was founded under these names; or the only one that votes, after
    // a recovery in which the others were lost.
    private async Task FoundAsync(string founder, string[]? others = null, bool areLost = false)
    {
        var log = await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        var one = new ReplicaId(1);
        SiloBinding[] bindings =
        [
            .. (others ?? []).Select(
                (silo, i) => new SiloBinding(new ReplicaId(i + 2), silo, Guid.NewGuid(), 0, default)
            ),
        ];
        PlacedReplica[] members =
        [
            new(one, "s1", _disk.Identity.StoreId, false),
            .. bindings.Select(silo => new PlacedReplica(silo.Replica, silo.Silo, silo.Store, false)),
        ];
        var genesis = new Genesis(
            Guid.NewGuid(),
            [new SiloBinding(one, founder, _disk.Identity.StoreId, 0, default), .. areLost ? [] : bindings]
        );
        var birth = new WriteBatch();
        birth.SetConfState(log, ConfState.Of(areLost ? [one] : members.Select(member => member.Replica)));
        birth.SetMetadata(log, MetaCodec.Encode(new MetaRecord(genesis, [], one, [.. members]) { Registered = 0 }));
        await _disk.WriteAsync(birth);
    }

    private sealed class Lines : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> All { get; } = new();

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => All.Enqueue(formatter(state, exception));

        public void Dispose()
        {
            // What was logged is looked at afterwards.
        }
    }

    // Whoever looks for what nobody needs any more reads all of it, and meets what the disk does not give.
    private sealed class UnreadableStates(IOException failure) : IStateStore
    {
        private readonly MemoryStateStore _inner = new();

        event Action<LogStoreException>? IStateStore.Failed
        {
            // It fails for whoever reads, and does not stop.
            add { }
            remove { }
        }

        public IReadOnlyCollection<long> Generations => throw failure;

        public AppliedState GetApplied(long generation) => _inner.GetApplied(generation);

        public AppliedState GetDurableApplied(long generation) => _inner.GetDurableApplied(generation);

        public byte[]? Get(long generation, ReadOnlySpan<byte> key) => _inner.Get(generation, key);

        public ValueTask WriteAsync(StateBatch batch) => _inner.WriteAsync(batch);

        public ValueTask FlushAsync(CancellationToken cancellationToken) => _inner.FlushAsync(cancellationToken);

        public IStateView OpenView(long generation) => _inner.OpenView(generation);

        public ValueTask DeleteAsync(long generation) => _inner.DeleteAsync(generation);

        public ValueTask DisposeAsync() => _inner.DisposeAsync();
    }
}
