using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Silos without Orleans: a control group, and the families of groups that a test adds.
/// </summary>
[Trait("Pace", "Light")]
public sealed class RaftSiloTests : IAsyncLifetime
{
    // The first one's name contains the name of a refusal.
    private static readonly string[] Names = ["Learner1", "s2", "s3"];
    private readonly ConcurrentQueue<byte[]> _batches = new();
    private readonly ConcurrentDictionary<string, Node> _nodes = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, FamilySettings> _families = new(StringComparer.Ordinal);

    // Asked for each batch, with its receiver.
    private volatile Func<Node, byte[], bool> _isUnreachable = static (_, _) => false;
    private volatile Func<string, bool> _isActive = static _ => true;

    public async Task InitializeAsync()
    {
        foreach (var name in Names)
        {
            _nodes[name] = new Node(this, name);
        }

        await Task.WhenAll(_nodes.Values.Select(node => node.StartAsync()));
        await Until.TrueAsync(() => _nodes.Values.All(node => node.Silo.Progress.IsSettled));
    }

    public Task DisposeAsync()
    {
        StopClocks(false);
        return Task.WhenAll(_nodes.Values.Select(node => node.Silo.CloseAsync()));
    }

    [Fact]
    public async Task Silos_that_only_have_each_other_begin_a_cluster_and_decide()
    {
        var catalog = await _nodes["s2"].Silo.Control.ReadAsync(CancellationToken.None);
        Assert.Equal(Names, catalog.Silos.Select(binding => binding.Silo));
        Assert.All(catalog.Silos, binding => Assert.True(binding.OpenCounter > 0));
        Assert.Null(await _nodes["s2"].Silo.Join.FindOtherClusterAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_change_of_the_catalog_that_another_has_overtaken_is_planned_again_if_there_is_time(bool hasTime)
    {
        var control = _nodes["s2"].Silo.Control;
        await Until.TrueAsync(() => _nodes["s2"].Silo.Catalog.Current?.FeatureLevel >= FeatureLevels.Backups);
        var deadline = Deadline.After(TimeSpan.FromMinutes(hasTime ? 1 : 0), TimeProvider.System);
        var failure = await Record.ExceptionAsync(async () =>
            Assert.Equal("first", await control.ChangeAsync(AppendAsync, deadline, "It is busy.", default))
        );
        Assert.Equal(hasTime ? null : "It is busy. Nothing was changed.", failure?.Message);
        Assert.Equal(hasTime ? "first, second" : "first", (await control.ReadAsync(default)).BackupMetadata);

        async ValueTask<CatalogPlan<string>> AppendAsync(Catalog catalog)
        {
            if (catalog.BackupMetadata.Length == 0)
            {
                await control.ProposeAsync(
                    new CatalogChange(null, [new CatalogStep.SetBackupMetadata("first")]),
                    default
                );
            }

            return new(
                catalog.BackupMetadata,
                [new CatalogStep.SetBackupMetadata($"{catalog.BackupMetadata}, second")]
            );
        }
    }

    [Fact]
    public async Task A_silo_whose_name_differs_from_a_known_one_only_in_letter_case_does_not_join_and_says_why()
    {
        var twin = new Node(this, "S3");
        await twin.StartAsync();
        await Until.TrueAsync(() => twin.Silo.Progress.WaitsFor.Contains("has a silo s3", StringComparison.Ordinal));
        Assert.False(twin.Silo.Progress.IsSettled);
        Assert.Null((await _nodes["s2"].Silo.Control.ReadAsync(CancellationToken.None)).BindingOf("S3"));
        await twin.Silo.CloseAsync();
    }

    [Fact]
    public async Task A_silo_that_stops_hands_over_and_the_others_go_on_without_it()
    {
        var leader = await LeaderAsync();
        await leader.Silo.Exit.HandOverAsync(CancellationToken.None);
        Assert.False(leader.Replica.IsLeader);
        await leader.Silo.CloseAsync();
        var other = _nodes.Values.First(node => node != leader);
        await other.Silo.Control.ProposeAsync(new MetaCommand.Move(), CancellationToken.None);
    }

    [Fact]
    public async Task A_silo_that_stops_hands_over_to_the_next_when_its_successor_cannot_be_reached()
    {
        // The third silo must not seem silent, as it would after a batch lost at the start or a pause of this process.
        await Until.TrueAsync(() => _nodes.Values.All(node => node.Replica.IsAsleep));
        StopClocks(true);
        var leader = await LeaderAsync();
        await Until.TrueAsync(() => Names.Count(leader.Silo.Successors.CanLead) == 2);
        Node? lost = null;
        _isUnreachable = (node, batch) =>
        {
            if (HasTimeoutNow(batch))
            {
                Interlocked.CompareExchange(ref lost, node, null);
            }

            return node == lost;
        };

        await leader.Silo.Exit.HandOverAsync(CancellationToken.None).WaitAsync(Until.Limit);
        Assert.NotNull(lost);
        await Until.TrueAsync(() => _nodes.Values.Single(node => node != leader && node != lost).Replica.IsLeader);
    }

    [Fact]
    public async Task A_hand_over_that_has_timed_out_does_not_begin_anew_before_the_last_writes()
    {
        await Until.TrueAsync(() => _nodes.Values.All(node => node.Replica.IsAsleep));
        var leader = await LeaderAsync();

        // Its silo answers, and the replica has everything, but does not campaign.
        var successor = _nodes.Values.Single(node => node.Replica.Id.Value == (leader.Replica.Id.Value % 3) + 1);
        successor.Replica.PostStop();
        await successor.Replica.Stopped;
        var transfers = 0;
        _isUnreachable = (node, batch) =>
        {
            Interlocked.Add(ref transfers, node == successor && HasTimeoutNow(batch) ? 1 : 0);
            return false;
        };

        // Nor is it a reason that the third silo leaves just then.
        var begun = Stopwatch.GetTimestamp();
        _isActive = silo =>
            silo == successor.Name || Stopwatch.GetElapsedTime(begun) < Fakes.Silo(silo).ElectionTimeout;
        await leader.Silo.Exit.HandOverAsync(CancellationToken.None);
        await leader.Silo.Control.ProposeAsync(new MetaCommand.Move(), CancellationToken.None);
        Assert.InRange(transfers, 0, 1);
    }

    [Fact]
    public async Task Why_leadership_does_not_go_to_a_silo_is_not_read_off_its_name()
    {
        var leader = await LeaderAsync();
        if (leader == _nodes["Learner1"])
        {
            await leader.Silo.Exit.HandOverAsync(CancellationToken.None);
            leader = await LeaderAsync();
        }

        _nodes["Learner1"].Silo.Channels.Phase = SiloShutdownPhase.Stopping;
        await Until.TrueAsync(() => leader.Silo.Channels.To("Learner1")!.PeerPhase == SiloShutdownPhase.Stopping);
        var refused = await TransferAsync(leader, 1);
        Assert.Equal(GroupOutcome.Types.Result.Refused, refused.Result);
        Assert.Contains("Learner1 is stopping", refused.Reason, StringComparison.Ordinal);
        Assert.Equal(GroupOutcome.Types.Result.NoVoter, (await TransferAsync(leader, 99)).Result);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("1 MiB is left of 100")]
    public async Task A_leader_whose_disk_hangs_or_is_full_hands_over_before_its_followers_miss_it(string? shortage)
    {
        var leader = await LeaderAsync();
        if (shortage is null)
        {
            leader.Disk.Hang(TimeSpan.FromSeconds(10));
        }

        leader.Disk.Shortage = shortage;
        await Until.TrueAsync(() => _nodes.Values.Any(node => node != leader && node.Replica.IsLeader));
        Assert.Equal(shortage is null, leader.Silo.Disk.IsStalled);
        leader.Disk.LetGo();
        leader.Disk.Shortage = null;
        await leader.Silo.Control.ProposeAsync(new MetaCommand.Move(), CancellationToken.None);
    }

    [Fact]
    public async Task A_leader_stays_while_all_disks_are_equally_slow_and_leaves_when_its_own_alone_is()
    {
        var leader = await LeaderAsync();
        var others = _nodes.Values.Where(node => node != leader).ToList();
        others.ForEach(node => node.Disk.Hang(TimeSpan.FromSeconds(2)));
        leader.Disk.Hang();
        var write = leader.Silo.Control.ProposeAsync(new MetaCommand.Move(), CancellationToken.None);
        await Until.TrueAsync(() => others.All(node => leader.Silo.Channels.Find(node.Name)?.PeerLoad?.DiskWait > 0));
        leader.Disk.Hang(TimeSpan.FromSeconds(2));
        await TicksAsync(leader);
        Assert.Equal(0, leader.Replica.GivenAwayTerm);

        others.ForEach(node => node.Disk.LetGo());
        await Until.TrueAsync(() => others.Any(node => node.Replica.IsLeader));
        leader.Disk.LetGo();
        await write;
    }

    [Fact]
    public async Task A_leader_stays_while_all_state_stores_stall_and_leaves_when_its_own_alone_does()
    {
        var leader = await LeaderAsync();
        var others = _nodes.Values.Where(node => node != leader).ToList();
        others.ForEach(node => node.States.Debt = 1);
        await Until.TrueAsync(() => others.All(node => leader.Silo.Load.DebtOf(node.Name) == SiloLoad.MostDebt));
        leader.States.Debt = 1;
        await Until.TrueAsync(() => leader.Silo.Load.Own.Debt == SiloLoad.MostDebt);
        await TicksAsync(leader);
        Assert.Equal(0, leader.Replica.GivenAwayTerm);

        others[1].States.Debt = 0;
        await Until.TrueAsync(() => others[1].Replica.IsLeader);
        Assert.True(leader.Silo.Load.IsBehind);
    }

    // Longer than a silo waits before it hands over.
    private static async Task TicksAsync(Node node)
    {
        var ticks = 0;
        node.Silo.Ticked += () => Interlocked.Increment(ref ticks);
        await Until.TrueAsync(() => Volatile.Read(ref ticks) >= 15);
    }

    [Fact]
    public async Task Idle_silos_tick_only_for_heartbeats_until_a_group_wakes_or_a_silo_is_lost()
    {
        // A late heartbeat may end the idleness just before the write does.
        for (var attempt = 0; _nodes.Values.Any(node => !node.Time.WasResumed); attempt++)
        {
            Assert.InRange(attempt, 0, 5);
            await Until.TrueAsync(() => _nodes.Values.All(node => node.Time.IsIdle));
            await _nodes["s2"].Silo.Control.ProposeAsync(new MetaCommand.Move(), CancellationToken.None);
        }

        await Until.TrueAsync(() => _nodes.Values.All(node => node.Time.IsIdle));
        var leader = await LeaderAsync();
        await leader.Silo.CloseAsync();
        await Until.TrueAsync(() => _nodes.Values.Any(node => node != leader && node.Replica.IsLeader));
    }

    [Fact]
    public async Task A_silent_silo_is_shown_as_down_until_it_is_removed()
    {
        var (here, gone) = (_nodes["s2"], _nodes["s3"]);
        using var meter = new Meter(nameof(RaftSiloTests));
        RaftGauges.Show(new RaftMetrics(meter), () => here.Silo);
        var shown = new List<string>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter == meter && instrument.Name == "orleans-raft-lane-up")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((_, up, tags, _) => shown.Add($"{tags[0].Value} {up}"));
        listener.Start();

        await gone.Silo.Exit.HandOverAsync(CancellationToken.None);
        await gone.Silo.CloseAsync();
        await Until.TrueAsync(() => Shows("Learner1 1", "s3 0"));
        await here.Silo.Requests.RetireAsync(gone.Name, CancellationToken.None);
        await Until.TrueAsync(() => Shows("Learner1 1"));

        bool Shows(params string[] expected)
        {
            shown.Clear();
            listener.RecordObservableInstruments();
            return shown.Order(StringComparer.Ordinal).SequenceEqual(expected);
        }
    }

    [Fact]
    public async Task A_group_comes_to_life_though_its_first_replica_is_to_leave_before_its_silo_has_heard_of_it()
    {
        var (silo, id) = (_nodes["s2"].Silo, new RaftGroupId("sums", 0));
        _families[id.Name] = new FamilySettings(id.Name, 1, 1, TimeSpan.FromSeconds(10), static _ => new SumMachine());

        // Both at once, as a silo gets them that was away or fetches the catalog.
        var commands = MetaCodec.Encode(
            new MetaCommand.Create(new CatalogFamily(id.Name, 1, 1, 0, [])),
            new MetaCommand.Move { Changes = [new PlacementChange(id, ["s2"], ["Learner1"])] }
        );
        Assert.True(silo.Groups.TryFind(CatalogGroups.MetaId, out var control));
        await control.Client.ProposeAsync(commands, CancellationToken.None);

        GroupRuntime? group = null;
        await Until.TrueAsync(() => silo.Groups.TryFind(id, out group));
        Assert.Equal(7, SumMachine.Number(await group!.Client.ProposeAsync(SumMachine.Bytes(7), default)));
    }

    [Fact]
    public async Task A_new_family_waits_while_no_silo_is_in_service_and_is_made_once_one_is()
    {
        var silo = _nodes["s2"].Silo;
        foreach (var name in Names)
        {
            // As concurrent removals leave it, each of which counted on another silo.
            await silo.Control.ProposeAsync(new MetaCommand.Move { Retire = name }, CancellationToken.None);
        }

        _families["sums"] = new FamilySettings("sums", 1, 1, TimeSpan.FromSeconds(10), static _ => new SumMachine());
        await Until.TrueAsync(() =>
            silo.Progress.WaitsFor.Contains(Remedies.NoHolder().Clause, StringComparison.Ordinal)
        );

        // The request of "silo add". These silos have no console.
        await silo.Requests.AdmitAsync("s2", CancellationToken.None);

        GroupRuntime? group = null;
        await Until.TrueAsync(() => silo.Groups.TryFind(new RaftGroupId("sums", 0), out group));
        Assert.Equal(7, SumMachine.Number(await group!.Client.ProposeAsync(SumMachine.Bytes(7), default)));
    }

    [Fact]
    public async Task Of_removals_at_the_same_time_one_is_refused_and_the_last_silo_stays_in_service()
    {
        var silo = _nodes["s2"].Silo;
        await Until.TrueAsync(() =>
            silo.Catalog.Current!.Silos.All(static binding => binding.HolderSetting == HolderSetting.None)
        );

        // No replica leaves meanwhile, so each silo can make its request. All plan before the first is decided.
        _nodes.Values.ToList().ForEach(node => node.Silo.Progress.IsSettled = false);
        var removals = Names.Select(name => silo.Requests.RetireAsync(name, default)).ToArray();
        var refusal = await Assert.ThrowsAsync<RaftException>(() => Task.WhenAll(removals));
        Assert.Contains("only replica", refusal.Message, StringComparison.Ordinal);
        _ = Assert.Single(removals, static removal => removal.IsFaulted);
        Assert.Single(Holders.Of(await silo.Control.ReadAsync(default)));
    }

    [Fact]
    public async Task Catalog_changes_use_an_entry_format_that_older_releases_refuse_to_apply()
    {
        var leader = await LeaderAsync();
        var other = _nodes.Values.First(node => node != leader).Silo;
        await Task.WhenAll(
            Enumerable
                .Range(0, 40)
                .Select(i =>
                    i % 4 == 1
                        ? (i % 8 == 1 ? other : leader.Silo).Control.ProposeAsync(new CatalogChange(null, []), default)
                        : other.Control.ProposeAsync(new MetaCommand.Move(), default)
                )
        );
        var batches = _batches
            .SelectMany(static batch => ChannelCodec.Read(batch).Items)
            .Where(static item => item.Kind is ChannelItemKind.Message)
            .SelectMany(static item => item.ReadMessage().Entries.AsSpan().ToArray())
            .Where(static entry => entry.Type == EntryType.EntryNormal && entry.Data.Length > 0)
            .Select(static entry => CommandCodec.Decode(entry.Data))
            .ToLookup(static batch => batch.Commands.Any(static command => MetaCodec.IsChange(command.Payload)));
        Assert.Equal([2], batches[true].Select(static batch => batch.Format).Distinct());
        Assert.Equal([1], batches[false].Select(static batch => batch.Format).Distinct());
    }

    [Fact]
    public async Task Silos_stop_applying_the_catalog_at_a_level_that_they_do_not_know_and_ask_for_an_upgrade()
    {
        var silo = _nodes["s2"].Silo;
        var later = new SiloBinding(default, "later", Guid.NewGuid(), 1, Guid.NewGuid())
        {
            FeatureLevel = FeatureLevels.Known + 1,
        };
        await silo.Control.ProposeAsync(new MetaCommand.Announce(later), default);
        await Until.TrueAsync(() =>
            silo.Catalog.Current!.Silos[..3].All(static binding => binding.HolderSetting != default)
        );
        await silo.Control.ProposeAsync(
            new CatalogChange(null, [.. Names.Select(name => new CatalogStep.Retire(name))]),
            default
        );

        await Until.TrueAsync(() =>
            _nodes.Values.All(node => node.Silo.Progress.Waiting?.Contains("Upgrade this silo") is true)
        );
        using var giveUp = new CancellationTokenSource();
        var admission = silo.Control.ProposeAsync(new MetaCommand.Move { Admit = "s2" }, giveUp.Token);
        await Until.TrueAsync(() =>
            _nodes.Values.Any(node => node.Replica.WhyNotReady(1000)?.Contains("must be upgraded") is true)
        );
        await giveUp.CancelAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => admission);
        Assert.All(_nodes.Values, node => Assert.True(node.Silo.Catalog.Current!.BindingOf("s2")!.IsRetired));
    }

    [Fact]
    public async Task A_running_silo_that_was_forgotten_registers_again()
    {
        var worker = new Node(this, "worker");
        _nodes[worker.Name] = worker;
        await worker.StartAsync();
        var silo = _nodes["s2"].Silo;
        await Until.TrueAsync(() =>
            worker.Silo.Progress.IsSettled
            && silo.Catalog.Current!.BindingOf("worker")?.HolderSetting == HolderSetting.None
        );
        await silo.Control.ProposeAsync(new CatalogChange(null, [new CatalogStep.Forget("worker")]), default);
        var forgottenAt = (await silo.Control.ReadAsync(default)).Version;
        await Until.TrueAsync(() =>
            silo.Catalog.Current is { } known
            && known.Version >= forgottenAt
            && known.BindingOf("worker")?.HolderSetting == HolderSetting.None
        );
        Assert.Null(worker.Silo.Progress.Waiting);
    }

    [Fact]
    public async Task A_new_silo_that_is_forgotten_before_a_catalog_has_shown_it_registers_again()
    {
        var worker = new Node(this, "worker") { KeepsFirstCatalog = true };
        _nodes[worker.Name] = worker;
        await worker.StartAsync();
        var silo = _nodes["s2"].Silo;
        await Until.TrueAsync(() => silo.Catalog.Current!.BindingOf("worker") is not null);
        await silo.Control.ProposeAsync(new CatalogChange(null, [new CatalogStep.Forget("worker")]), default);
        var forgottenAt = (await silo.Control.ReadAsync(default)).Version;
        await Until.TrueAsync(() => Names.All(name => _nodes[name].Silo.Catalog.Current!.Version >= forgottenAt));
        Assert.Null(worker.Silo.Catalog.Current!.BindingOf("worker"));

        worker.KeepsFirstCatalog = false;
        await Until.TrueAsync(() => worker.Silo.Progress.Waiting is null);
        Assert.NotNull((await silo.Control.ReadAsync(default)).BindingOf("worker"));
    }

    [Fact]
    public async Task A_store_that_is_replaced_before_a_catalog_has_shown_it_is_refused()
    {
        var silo = _nodes["s2"].Silo;
        var first = new SiloBinding(default, "worker", Guid.NewGuid(), 1, Guid.NewGuid());
        await silo.Control.ProposeAsync(new MetaCommand.Announce(first, default), default);
        await Until.TrueAsync(() => _nodes.Values.All(node => node.Silo.Catalog.Current!.BindingOf("worker") != null));
        var worker = new Node(this, "worker") { KeepsFirstCatalog = true };
        _nodes[worker.Name] = worker;
        await worker.StartAsync();
        await Until.TrueAsync(() => worker.Silo.Registration.IsDone);
        Assert.Null(worker.Silo.Progress.Refusal);

        var third = first with { Store = Guid.NewGuid() };
        await silo.Control.ProposeAsync(new MetaCommand.Announce(third, worker.Disk.Identity.StoreId), default);
        await Until.TrueAsync(() => worker.Silo.Progress.Refusal is not null);
        Assert.Contains($"bound to the store {third.Store:N}", worker.Silo.Progress.Waiting, StringComparison.Ordinal);
        Assert.Equal(third.Store, (await silo.Control.ReadAsync(default)).BindingOf("worker")!.Store);
    }

    [Fact]
    public async Task A_channel_that_was_dropped_works_again_when_the_same_process_answers()
    {
        var (here, there) = (_nodes["s2"].Silo, _nodes["s3"].Silo);

        // Each handshake that gets no answer raises the session, and s3 still receives them.
        _isUnreachable = static (node, batch) => node.Name == "s2" && ChannelCodec.Read(batch).Header.FromSilo == "s3";
        var dropped = here.Channels.To("s3")!;
        await Until.TrueAsync(() => dropped.Session > 2 && dropped.SilentSince is not null);
        here.Channels.Drop("s3");
        await Until.TrueAsync(() => here.Channels.To("s3") != dropped);
        Assert.True(here.Channels.To("s3")!.Session > dropped.Session);

        _isUnreachable = static (_, _) => false;
        await Until.TrueAsync(() => here.Channels.IsAlive("s3") && there.Channels.IsAlive("s2"));
    }

    [Fact]
    public async Task A_leader_changes_no_members_by_a_catalog_that_may_be_older_than_its_start()
    {
        // As after a restart: the silos have a catalog, and none has followed one with its registration.
        _families["sums"] = new FamilySettings("sums", 1, 3, TimeSpan.FromSeconds(10), static _ =>
            throw new InvalidOperationException("stops following")
        );
        var control = _nodes["s2"].Silo.Control;
        await control.ProposeAsync(new MetaCommand.Create(new CatalogFamily("sums", 1, 3, 0, [])), default);
        await Until.TrueAsync(() => _nodes.Values.All(node => node.Silo.Progress.Failure is not null));
        _nodes.Values.ToList().ForEach(node => node.Silo.Progress.IsSettled = false);

        var leader = await LeaderAsync();
        var other = Names.First(name => name != leader.Name);
        var leave = new MetaCommand.Move { Changes = [new PlacementChange(CatalogGroups.MetaId, [], [other])] };
        await control.ProposeAsync(leave, default);
        var ticks = leader.Time.Ticks;
        await Until.TrueAsync(() => leader.Time.Ticks > ticks + 16);
        Assert.Equal(3, await leader.Replica.AskAsync(static node => node.Status().ConfState.Voters.Length));

        _nodes.Values.ToList().ForEach(node => node.Silo.Progress.IsSettled = true);
        await Until.TrueAsync(() =>
            leader.Silo.Catalog.Current!.PlacementOf(CatalogGroups.MetaId)!.Removed.Length == 1
        );
    }

    [Fact]
    public async Task A_silo_that_has_stopped_following_the_catalog_is_not_ready_and_says_why()
    {
        var silo = _nodes["s2"].Silo;
        _families["sums"] = new FamilySettings("sums", 1, 3, TimeSpan.FromSeconds(10), static _ =>
            throw new InvalidOperationException("a service is missing")
        );
        await silo.Control.ProposeAsync(new MetaCommand.Create(new CatalogFamily("sums", 1, 3, 0, [])), default);

        await Until.TrueAsync(() => silo.Progress.Waiting is not null);
        var report = Assert.Single(await silo.Peers.ReportAsync(["s2"]));
        Assert.Contains("a service is missing", report.Waits, StringComparison.Ordinal);
    }

    private static bool HasTimeoutNow(byte[] batch) =>
        ChannelCodec
            .Read(batch)
            .Items.Any(item =>
                item.Kind is ChannelItemKind.Message && item.ReadMessage().Type is MessageType.MsgTimeoutNow
            );

    private Task<GroupOutcome> TransferAsync(Node leader, long replica) =>
        _nodes["s2"]
            .Silo.Peers.ActAsync(
                leader.Name,
                new PeerRequest
                {
                    Transfer = new LeaderTransfer { Group = CatalogGroups.MetaId.ToString(), Replica = replica },
                }
            );

    private async Task<Node> LeaderAsync()
    {
        Node? leader = null;
        await Until.TrueAsync(() => (leader = _nodes.Values.FirstOrDefault(node => node.Replica.IsLeader)) is not null);
        return leader!;
    }

    private void StopClocks(bool areStopped)
    {
        foreach (var node in _nodes.Values)
        {
            node.Time.Stop(areStopped);
        }
    }

    /// <summary>The system's time; shows whether the ticker's timer is slower than a tick.</summary>
    private sealed class WatchedTime : TimeProvider, ITimer
    {
        private ITimer? _ticker;
        private int _ticks;
        private long _stoppedAt;
        private volatile bool _isIdle;
        private volatile bool _wasResumed;
        private volatile Thread? _ticking;

        public bool IsIdle => _isIdle;

        public int Ticks => Volatile.Read(ref _ticks);

        /// <summary>Whether idleness has ended between two ticks.</summary>
        public bool WasResumed => _wasResumed;

        /// <summary>Stops the clock or lets it catch up. The timers go on either way.</summary>
        public void Stop(bool isStopped) => Volatile.Write(ref _stoppedAt, isStopped ? base.GetTimestamp() : 0);

        public override long GetTimestamp() =>
            Volatile.Read(ref _stoppedAt) is > 0 and var at ? at : base.GetTimestamp();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (state is not RaftTicker)
            {
                return base.CreateTimer(callback, state, dueTime, period);
            }

            _ticker = base.CreateTimer(Tick, state, dueTime, period);
            return this;

            void Tick(object? ticker)
            {
                _ticking = Thread.CurrentThread;
                callback(ticker);
                _ticking = null;
                Interlocked.Increment(ref _ticks);
            }
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _wasResumed |= _isIdle && _ticking != Thread.CurrentThread;
            _isIdle = period > TimeSpan.FromMilliseconds(50);
            return _ticker!.Change(dueTime, period);
        }

        public void Dispose() => _ticker!.Dispose();

        public ValueTask DisposeAsync() => _ticker!.DisposeAsync();
    }

    private sealed class Node : IClusterMembers, IPeers, IChannelTransport
    {
        private readonly RaftSiloTests _test;
        private readonly ExclusiveScheduler _scheduler = new();

        public Node(RaftSiloTests test, string name)
        {
            (_test, Name) = (test, name);
            var settings = Fakes.Silo(name) with
            {
                InitialSilos = Names,
                Families = test._families,
                Time = Time,
                SleepAfterTicks = 40,
                Node = static _ => new RaftConfig
                {
                    Id = ReplicaId.None,
                    ElectionTicks = 20,
                    PreVote = true,
                    CheckQuorum = true,
                },
            };
            var progress = new SiloJoinProgress();
            var groups = new GroupRegistry(settings.Time, settings.Errors);
            Silo = new RaftSilo(
                settings,
                Disk,
                States,
                this,
                this,
                this,
                groups,
                new GroupFinder(settings, groups, progress),
                progress
            );
        }

        public string Name { get; }

        public RaftSilo Silo { get; }

        /// <summary>Once the silo has a catalog, its requests for a newer one fail.</summary>
        public bool KeepsFirstCatalog { get; set; }

        public WatchedTime Time { get; } = new();

        public GatedLogStore Disk { get; } = new(new MemoryLogStore());

        public LateStateStore States { get; } = new(new MemoryStateStore());

        public Replica Replica => Silo.Groups.ReplicaOf(CatalogGroups.MetaId)!;

        public IReadOnlyCollection<string>? Others => [.. Names.Where(name => name != Name)];

        public string? Duplicate => null;

        public string? EarlierDuplicate => null;

        public async Task StartAsync()
        {
            Assert.Null(await Silo.OpenAsync(CancellationToken.None));
            Silo.StartReplicas(_scheduler);
            Silo.Start();
            Silo.IsInService = true;
        }

        public string? Find(string silo) => silo;

        public bool IsActive(string silo) => _test._isActive(silo);

        public Task<bool> IsInServiceAsync(string address) => Task.FromResult(true);

        public bool IsGone(string silo) => false;

        public void Heard(string silo, string? address) => Assert.Equal(silo, address);

        public async Task<PeerAnswer?> AskAsync(string address, PeerRequest request) =>
            KeepsFirstCatalog && request.HasCatalog && Silo.Catalog.Current is not null
                ? new PeerAnswer { Failure = "the request is lost" }
            : _test._nodes.TryGetValue(address, out var node) ? await node.Silo.AnswerAsync(request.Clone())
            : new PeerAnswer { Failure = $"{address} does not run" };

        public void Send(string peer, byte[] batch)
        {
            var node = _test._nodes[peer];
            if (_test._isUnreachable(node, batch))
            {
                throw new IOException($"{peer} has closed the connection.");
            }

            _test._batches.Enqueue(batch);
            node._scheduler.Post(_ => node.Silo.Channels.Receive(batch), null);
        }
    }
}
