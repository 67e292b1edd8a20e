using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>The last directory of a cluster, on a disk that has suffered too.</summary>
public sealed class SurvivorRecoveryTests : ILogStoreFactory, IStateStoreFactory
{
    private static readonly ReplicaId Survivor = new(1);
    private static readonly ReplicaId Newcomer = new(4);
    private static readonly CatalogFamily Orders = new("orders", 1, 3, 1, ["s1", "s2", "s3"]);
    private static readonly ConfState Founders = ConfState.Of([Survivor, new ReplicaId(2), new ReplicaId(3)]);
    private static readonly LogStoreSettings Settings = new("/disk", "service", "s1");

    private readonly GatedLogStore _disk = new(new MemoryLogStore());
    private readonly MemoryStateStore _states = new();
    private ConfChangeV2 _change = new() { Changes = [new(ConfChangeType.AddNode, new ReplicaId(8))] };

    [Fact]
    public async Task An_entry_that_is_applied_long_since_and_can_not_be_read_any_more_is_not_needed()
    {
        await LiveAsync(Survivor, saved: 3);
        _disk.Reads = reader => new WornReader(reader, unreadable: 1);
        Assert.Contains("is the only voter of 1 groups", await RecoverAsync(), StringComparison.Ordinal);
        var log = await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        Assert.Equal(Survivor, Assert.Single(log.Reader.InitialState.ConfState.Voters));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_log_is_recovered_that_is_larger_than_what_the_disk_takes_in_one_write(long saved)
    {
        // After any replacement of a replica, and after an earlier recovery, there is such a change in each log.
        _change = new ConfChangeV2 { Changes = [new(ConfChangeType.RemoveNode, new ReplicaId(3))] };
        await LiveAsync(Survivor, saved);
        _disk.MostBytes = 1_000;
        Assert.Contains("is the only voter of 1 groups", await RecoverAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, ConfChangeTransition.Auto, 3, 3)]
    [InlineData(4, ConfChangeTransition.Auto, 3, 3)]
    [InlineData(1, ConfChangeTransition.JointExplicit, 3, 1)]
    [InlineData(4, ConfChangeTransition.JointImplicit, 1, 2)]
    public async Task Who_replays_a_recovered_log_from_the_birth_of_its_group_comes_to_the_survivor_alone(
        long number,
        ConfChangeTransition transition,
        long removed,
        long alsoRemoved
    )
    {
        var survivor = new ReplicaId(number);
        _change = new ConfChangeV2
        {
            Transition = transition,
            Changes =
            [
                new(ConfChangeType.AddNode, survivor),
                new(ConfChangeType.RemoveNode, new ReplicaId(removed)),
                new(ConfChangeType.RemoveNode, new ReplicaId(alsoRemoved)),
            ],
        };
        await LiveAsync(survivor, saved: 0);
        await RecoverAsync();
        var reader = (await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None)).Reader;
        Assert.Equal(ConfState.Of([survivor]), reader.InitialState.ConfState);

        // Else the survivor would campaign before it has applied it.
        Assert.Equal(reader.LastIndex, reader.InitialState.HardState.Commit);
        Assert.Equal(ConfState.Of([survivor]), Replay(reader, Founders));
        Assert.Equal(ConfState.Of([survivor]), Replay(reader, reader.InitialState.ConfState));
    }

    [Fact]
    public async Task Nobody_who_joins_finds_its_number_among_the_voters_of_the_former_cluster()
    {
        await LiveAsync(Survivor, saved: 0);
        await RecoverAsync();
        var reader = (await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None)).Reader;
        var entries = new List<Entry>();
        Assert.True(reader.TryRead(1, reader.LastIndex + 1, long.MaxValue, entries));
        Assert.DoesNotContain(entries.Where(entry => entry.Type != EntryType.EntryNormal), entry =>
            ChangeIn(entry).Changes.Any(change => change.Replica.Value > 3)
        );
    }

    [Fact]
    public async Task A_survivor_that_has_saved_its_state_lets_those_go_that_later_changes_name()
    {
        _change = new ConfChangeV2
        {
            Changes =
            [
                new(ConfChangeType.AddNode, new ReplicaId(3)),
                new(ConfChangeType.AddLearnerNode, new ReplicaId(2)),
                new(ConfChangeType.RemoveNode, Survivor),
            ],
        };
        await LiveAsync(Survivor, saved: 1);
        await RecoverAsync();
        var log = await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        Assert.Equal(2, log.Reader.FirstIndex);
        Assert.Equal(log.Reader.LastIndex, log.Reader.InitialState.HardState.Commit);
        Assert.Equal(ConfState.Of([Survivor]), Replay(log.Reader, _states.GetApplied(log.Generation).ConfState));
    }

    [Fact]
    public async Task A_replica_whose_number_the_meta_log_does_not_know_is_no_survivor()
    {
        await LiveAsync(new ReplicaId(7), saved: 3);
        var exception = await Assert.ThrowsAsync<RaftException>(RecoverAsync);
        Assert.Contains("$meta/0: replica 7 is here", exception.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_meta_log_with_an_entry_of_a_later_format_is_refused()
    {
        await LiveAsync(Survivor, saved: 3);
        var log = await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        var later = new WriteBatch();
        later.Append(log, [new Entry(1, 6, EntryType.EntryNormal, new byte[] { 1 << 3, CommandCodec.Format + 1 })]);
        await _disk.WriteAsync(later);
        var exception = await Assert.ThrowsAsync<RaftException>(RecoverAsync);
        Assert.Contains("entry 1/6 has a newer format", exception.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replica_that_has_a_part_of_the_log_and_no_vote_yet_is_no_survivor()
    {
        await LiveAsync(Newcomer, saved: 0);
        var exception = await Assert.ThrowsAsync<RaftException>(RecoverAsync);
        Assert.Contains("$meta/0: replica 4 is no full copy", exception.Message, StringComparison.Ordinal);
        Assert.Contains("Recover from another silo", exception.Message, StringComparison.Ordinal);
    }

    // As it was placed, with the group's founders and no entry: the others may have all of it. Or a snapshot came, and
    // what was written since did not.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_group_whose_replica_is_still_being_brought_up_is_not_taken_for_all_there_is(bool hasSnapshot)
    {
        _change = new ConfChangeV2 { Changes = [new(ConfChangeType.AddNode, Newcomer)] };
        await LiveAsync(Newcomer, saved: 0, new MetaCommand.Create(Orders));
        var log = await BearOrdersAsync(Newcomer);
        if (hasSnapshot)
        {
            var (last, learning) = (new EntryId(1, 9), Founders with { Learners = [Newcomer] });
            await _states.WriteAsync(
                new StateBatch(_states, log.Generation) { Applied = new AppliedState(last, learning) }
            );
            var reset = new WriteBatch();
            reset.ResetTo(log, last, learning, log.Generation);
            await _disk.WriteAsync(reset);
        }

        // The other groups of the last directory that is left must not be lost with it.
        var shown = await StoreRecovery.DescribeAsync(this, this, Settings, CancellationToken.None);
        Assert.Contains("replica 4 is no full copy: it has no vote", shown, StringComparison.Ordinal);
        var phrase = shown.Split("type: ")[1];
        Assert.Contains("without what is missing", phrase, StringComparison.Ordinal);
        var done = await StoreRecovery.FromSurvivorAsync(this, this, Settings, phrase, CancellationToken.None);
        Assert.Contains("is the only voter of 2 groups", done, StringComparison.Ordinal);
        Assert.Contains("empty its folder 'clustering'", done, StringComparison.Ordinal);
        Assert.Equal(
            ConfState.Of([Newcomer]),
            Replay(log.Reader, hasSnapshot ? _states.GetApplied(log.Generation).ConfState : Founders)
        );
    }

    [Fact]
    public async Task A_group_that_nobody_has_ever_written_to_is_recovered_from_a_founder()
    {
        await LiveAsync(Survivor, saved: 0, new MetaCommand.Create(Orders));
        await BearOrdersAsync(Survivor);
        Assert.Contains("is the only voter of 2 groups", await RecoverAsync(), StringComparison.Ordinal);
    }

    // The note came with a snapshot of another replica, or is of a search that has not ended.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_survivor_that_lacks_payloads_is_recovered_from_only_by_who_gives_them_up(bool isOfAnother)
    {
        await LiveAsync(Survivor, saved: 0, new MetaCommand.Create(Orders));
        var log = await BearOrdersAsync(Survivor);
        var whole = CompletenessRow.Of(new ReplicaStoreId(_disk.Identity.StoreId, Survivor.Value), log.Generation);
        await NoteAsync(
            isOfAnother ? CompletenessRow.Of(new ReplicaStoreId(Guid.NewGuid(), 2), 7) : CompletenessRow.Partial
        );
        var shown = await StoreRecovery.DescribeAsync(this, this, Settings, CancellationToken.None);
        Assert.Contains("replica 1 is no full copy", shown, StringComparison.Ordinal);
        Assert.Contains("Take another silo", shown, StringComparison.Ordinal);
        var phrase = shown.Split("type: ")[1];
        var usual = phrase.Replace("without what is missing ", "", StringComparison.Ordinal);
        await Assert.ThrowsAsync<RaftException>(() =>
            StoreRecovery.FromSurvivorAsync(this, this, Settings, usual, CancellationToken.None)
        );

        await NoteAsync(whole);
        shown = await StoreRecovery.DescribeAsync(this, this, Settings, CancellationToken.None);
        Assert.Equal(usual, shown.Split("type: ")[1]);

        await NoteAsync(CompletenessRow.Partial);
        await StoreRecovery.FromSurvivorAsync(this, this, Settings, phrase, CancellationToken.None);

        async Task NoteAsync(byte[] note)
        {
            var batch = new StateBatch(_states, log.Generation);
            batch.Put(StateKeys.OfLocal(CompletenessRow.Key), note);
            await _states.WriteAsync(batch);
        }
    }

    // Its first half may have made a replica without a vote the only voter.
    [Fact]
    public async Task Who_runs_an_interrupted_recovery_again_is_told_that_the_first_ones_warnings_stand()
    {
        await LiveAsync(Survivor, saved: 1);
        _disk.MostBytes = 0;
        await Assert.ThrowsAsync<InvalidOperationException>(RecoverAsync);
        _disk.MostBytes = long.MaxValue;
        var shown = await StoreRecovery.DescribeAsync(this, this, Settings, CancellationToken.None);
        Assert.Contains("was interrupted. A replica that it reported as incomplete", shown, StringComparison.Ordinal);
        await RecoverAsync();
        shown = await StoreRecovery.DescribeAsync(this, this, Settings, CancellationToken.None);
        Assert.DoesNotContain("was interrupted", shown, StringComparison.Ordinal);
    }

    private static ConfState Replay(ILogReader reader, ConfState from)
    {
        var entries = new List<Entry>();
        Assert.True(reader.TryRead(reader.FirstIndex, reader.LastIndex + 1, long.MaxValue, entries));
        var replica = new ProgressTracker(maxInflightMessages: 1, maxInflightBytes: 0);
        Assert.Null(ConfChanger.Restore(replica, 1, from));
        foreach (var change in entries.Where(entry => entry.Type != EntryType.EntryNormal))
        {
            // What is impossible is passed over, as by every replica.
            ConfChanger.TryApply(replica, 1, ChangeIn(change));
        }

        return replica.ConfState();
    }

    ValueTask<ILogStore> ILogStoreFactory.OpenAsync(LogStoreSettings settings, CancellationToken cancellationToken) =>
        new(_disk);

    ValueTask<IStateStore> IStateStoreFactory.OpenAsync(
        LogStoreSettings settings,
        ILogStore log,
        CancellationToken cancellationToken
    ) => new(_states);

    // The meta group has five entries, of which some are applied and saved. The first one gives the first silo another
    // disk, and with it the replica 4 of all groups that there are before; the second would change the group's members.
    private async Task LiveAsync(ReplicaId replica, long saved, params MetaCommand[] before)
    {
        var log = await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        var former = replica == Survivor ? _disk.Identity.StoreId : Guid.NewGuid();
        var genesis = new Genesis(
            Guid.NewGuid(),
            [.. Founders.Voters.Select(founder => new SiloBinding(founder, $"s{founder}", former, 0, default))]
        );
        var announcement = new MetaCommand.Announce(
            new SiloBinding(default, "s1", _disk.Identity.StoreId, 1, Guid.NewGuid()),
            former
        );
        var life = new WriteBatch();
        life.SetConfState(log, Founders);
        life.SetMetadata(log, MetaCodec.Encode(new MetaRecord(genesis, [], replica, [])));
        life.Append(
            log,
            [
                new Entry(
                    1,
                    1,
                    EntryType.EntryNormal,
                    CommandCodec.Encode([
                        .. before
                            .Append(announcement)
                            .Select(command => new Command(0, 0, 0, MetaCodec.Encode(command))),
                    ])
                ),
                new Entry(1, 2, EntryType.EntryConfChangeV2, ConfChangeCodec.Encode(_change)),
                .. Enumerable.Range(3, 2).Select(index => new Entry(1, index, EntryType.EntryNormal, default)),
                new Entry(1, 5, EntryType.EntryNormal, CommandCodec.Encode([new Command(0, 0, 0, new byte[2_000])])),
            ]
        );
        await _disk.WriteAsync(life);
        if (saved > 0)
        {
            var state = ReplicaState.Of(new MetaMachine(genesis), _states, log.Generation);
            Assert.True(await state.SaveAsync(new EntryId(1, saved), Founders));
        }
    }

    private async Task<GroupLog> BearOrdersAsync(ReplicaId replica)
    {
        var log = await _disk.OpenAsync(new RaftGroupId(Orders.Name, 0), CancellationToken.None);
        var birth = new WriteBatch();
        birth.SetConfState(log, Founders);
        birth.SetMetadata(log, MetaCodec.Encode(new GroupRecord(Orders, replica, [])));
        await _disk.WriteAsync(birth);
        return log;
    }

    private async Task<string> RecoverAsync()
    {
        var phrase = (await StoreRecovery.DescribeAsync(this, this, Settings, CancellationToken.None)).Split("type: ")[
            1
        ];
        return await StoreRecovery.FromSurvivorAsync(this, this, Settings, phrase, CancellationToken.None);
    }

    private sealed class WornReader(ILogReader log, long unreadable) : ILogReader
    {
        public long FirstIndex => log.FirstIndex;

        public long LastIndex => log.LastIndex;

        public InitialState InitialState => log.InitialState;

        public bool TryGetTerm(long index, out long term) => log.TryGetTerm(index, out term);

        public bool TryRead(long low, long high, long maxBytes, List<Entry> into) =>
            low <= unreadable && unreadable < high
                ? throw new IOException($"entry {unreadable} can't be read")
                : log.TryRead(low, high, maxBytes, into);

        public bool TryGetSnapshot(out Snapshot snapshot) => log.TryGetSnapshot(out snapshot);
    }

    private static ConfChangeV2 ChangeIn(in Entry entry)
    {
        Assert.True(ConfChangeCodec.TryDecode(entry, out var change));
        return change;
    }
}
