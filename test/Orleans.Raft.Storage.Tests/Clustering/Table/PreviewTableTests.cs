using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Xunit;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Directories of voters as the 0.1.0 preview has left them; a real one is opened by EarlierReleaseTests.</summary>
public sealed class PreviewTableTests
{
    private static readonly LogStoreSettings Directory = new("", "", "s1");
    private static readonly Guid Group = Guid.NewGuid();

    [Fact]
    public async Task A_conversion_that_a_crash_cuts_off_leaves_the_directory_as_it_was_and_the_next_start_does_it()
    {
        await using var cluster = new VoterCluster(1);
        await WriteAsync(cluster);

        cluster.Stores.Hang("s1");
        var store = await cluster.Stores.OpenAsync(Directory, default);
        var states = await cluster.Stores.OpenAsync(Directory, store, default);
        var converting = PreviewTable.ConvertAsync(store, states, "test", default);
        await Until.TrueAsync(() => cluster.Stores.IsWaiting("s1"), "the conversion writes");
        await store.DisposeAsync();
        await Assert.ThrowsAsync<LogStoreException>(() => converting);
        cluster.Stores.Mend("s1");
        Assert.Contains(PreviewTable.LogGroup, store.Groups);

        var node = await cluster.StartAsync("s1");
        var table = await node.Client.ReadAsync(true, default);
        Assert.Equal(["127.0.0.1:1@1", "127.0.0.1:2@1"], table.Rows.Keys);
        Assert.Equal((2, 3L), (table.Version, table.VersionETag));
        await cluster.StopAsync("s1");

        node = await cluster.StartAsync("s1");
        Assert.Equal(2, (await node.Client.ReadAsync(true, default)).Rows.Count);
    }

    [Theory]
    [InlineData("s3")]
    [InlineData("s4")]
    public async Task Voters_agree_on_a_replacement_at_whichever_of_its_steps_they_have_saved_their_states(string name)
    {
        await using var cluster = new VoterCluster(3);
        VoterBinding[] first = [.. cluster.Names.Select((voter, i) => Binding(cluster, i + 1, voter, Guid.NewGuid()))];
        var added = Binding(cluster, 4, name, Guid.NewGuid());
        var (before, after) = (ConfState.Of([new(1), new(2), new(3)]), ConfState.Of([new(1), new(2), new(4)]));
        ConfChangeV2[] log =
        [
            new() { Changes = [new(ConfChangeType.AddLearnerNode, new(4))], Context = added.Encode() },
            new() { Changes = [new(ConfChangeType.AddNode, new(4)), new(ConfChangeType.RemoveNode, new(3))] },
            new(),
        ];
        (VoterBinding[] Voters, ConfState Members)[] states =
        [
            (first, before),
            ([.. first, added], before with { Learners = [new(4)] }),
            ([.. first, added], after with { VotersOutgoing = before.Voters, AutoLeave = true }),
            ([first[0], first[1], added], after),
        ];

        for (var applied = 1; applied < states.Length; applied++)
        {
            var replayed = "";
            for (var saved = 0; saved <= applied; saved++)
            {
                var (catalog, machine) = await ConvertAsync(states[saved].Voters, states[saved].Members);
                for (var step = saved; step < applied; step++)
                {
                    machine.OnConfigured(new CommandPosition(1, 4, 0), log[step], states[step + 1].Members);
                }

                // That release took the start of each replica that was in the configuration, in either half.
                foreach (var voter in (VoterBinding[])[first[2], added])
                {
                    var expected = states[applied].Voters.Contains(voter) ? TableResult.Done : TableResult.Conflict;
                    Assert.Equal(expected, Start(machine, voter with { OpenCounter = 1 }));
                }

                replayed = saved == 0 ? Describe(catalog, machine) : replayed;
                Assert.Equal(replayed, Describe(catalog, machine));
            }
        }
    }

    // The outgoing half of the joint configuration has no majority without the voter that is replaced.
    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public async Task A_replacement_that_was_stopped_in_its_joint_configuration_is_finished(int count, bool isInLog)
    {
        await using var cluster = new VoterCluster(count + 1);
        var stores = await Task.WhenAll(cluster.Names.Select(name => OpenAsync(cluster, name)));
        var voters = stores
            .Select((store, i) => Binding(cluster, i + 1, $"s{i + 1}", store.Identity.StoreId))
            .ToArray();
        var (gone, added) = (voters[0].Replica, voters[^1].Replica);
        var before = ConfState.Of(voters[..^1].Select(static voter => voter.Replica));
        var after = ConfState.Of(voters[1..].Select(static voter => voter.Replica));
        var change = new ConfChangeV2
        {
            Changes = [new(ConfChangeType.AddNode, added), new(ConfChangeType.RemoveNode, gone)],
        };
        foreach (var store in stores)
        {
            await (
                isInLog
                    ? WriteAsync(store, voters, before with { Learners = [added] }, change: change)
                    : WriteAsync(store, voters, after with { VotersOutgoing = before.Voters, AutoLeave = true })
            );
        }

        await cluster.StartAllAsync();
        await cluster.SeesAsync(
            "s2",
            table => !table.Voters.ContainsKey(1) && table.Voters[2].OpenCounter > 0,
            "s1 left"
        );
        await cluster.StopAsync("s1");
        Assert.Equal(count, (await cluster["s2"].Client.ReadAsync(true, default)).Voters.Count);
    }

    // With fewer than three voters the outgoing half has no majority left (docs/safety/voters.md#earlier-directories).
    [Fact]
    public async Task A_replacement_whose_end_only_the_outgoing_voter_knew_of_is_finished_by_the_others()
    {
        await using var cluster = new VoterCluster(4);
        var stores = await Task.WhenAll(cluster.Names.Select(name => OpenAsync(cluster, name)));
        var voters = stores
            .Select((store, i) => Binding(cluster, i + 1, $"s{i + 1}", store.Identity.StoreId))
            .ToArray();
        var joint = ConfState.Of(voters[1..].Select(static voter => voter.Replica)) with
        {
            VotersOutgoing = [.. voters[..^1].Select(static voter => voter.Replica)],
            AutoLeave = true,
        };
        foreach (var store in stores)
        {
            // The entry that leaves the joint configuration is in all logs.
            await WriteAsync(store, voters, joint, commit: store == stores[0] ? 3 : 2, change: new());
        }

        var outgoing = await cluster.StartAsync("s1");
        await Until.TrueAsync(() => outgoing.Voter!.Table is null, "s1 has erased its replica");
        await Task.WhenAll(cluster.Names.Skip(1).Select(name => cluster.StartAsync(name)));
        await cluster.SeesAsync(
            "s2",
            table => !table.Voters.ContainsKey(1) && table.Voters[2].OpenCounter > 0,
            "s1 left"
        );
    }

    [Fact]
    public async Task A_voter_that_came_back_before_a_newcomer_of_its_name_got_the_vote_keeps_it()
    {
        await using var cluster = new VoterCluster(1);
        await using (var store = await cluster.Stores.OpenAsync(Directory, default))
        {
            await WriteAsync(
                store,
                [Binding(cluster, 1, "s1", store.Identity.StoreId), Binding(cluster, 2, "s1", Guid.NewGuid())],
                ConfState.Of([new(1)]) with
                {
                    Learners = [new(2)],
                }
            );
        }

        await cluster.StartAsync("s1");
        await cluster.SeesAsync("s1", static table => table.Voters.Keys.SequenceEqual([1]), "the newcomer has left");
        Assert.Equal("", cluster["s1"].Voter!.Finding);
    }

    [Fact]
    public async Task A_newcomer_under_the_name_of_a_lost_voter_is_refused_and_votes_once_its_directory_is_emptied()
    {
        await using var cluster = new VoterCluster(3) { ReplacementDelay = TimeSpan.Zero };
        var stores = await Task.WhenAll(cluster.Names.Select(name => OpenAsync(cluster, name)));
        VoterBinding[] voters =
        [
            Binding(cluster, 1, "s1", stores[0].Identity.StoreId),
            Binding(cluster, 2, "s2", stores[1].Identity.StoreId),
            Binding(cluster, 3, "s3", Guid.NewGuid()),
            Binding(cluster, 4, "s3", stores[2].Identity.StoreId),
        ];
        var members = ConfState.Of([new(1), new(2), new(3)]) with { Learners = [new(4)] };
        await Task.WhenAll(stores.Select(store => WriteAsync(store, voters, members)));

        await cluster.StartAllAsync();
        await Until.TrueAsync(
            () => cluster["s3"].Voter!.Finding.Contains("empty the directory", StringComparison.Ordinal),
            "the newcomer says what to do"
        );
        await cluster.StopAsync("s3");
        cluster.Stores.Wipe("s3");
        await cluster.StartAsync("s3");
        await cluster.SeesAsync("s3", static table => table.Voters.Keys.SequenceEqual([1, 2, 5]), "s3 votes");
        Assert.Equal(2, (await cluster["s3"].Client.ReadAsync(true, default)).Rows.Count);
    }

    // That release promoted a newcomer of a young group before it had the state.
    [Fact]
    public async Task A_voter_that_has_voted_and_received_nothing_keeps_its_vote_and_joins()
    {
        await using var cluster = new VoterCluster(2);
        var (first, added) = (await OpenAsync(cluster, "s1"), await OpenAsync(cluster, "s2"));
        await WriteAsync(
            first,
            [Binding(cluster, 1, "s1", first.Identity.StoreId), Binding(cluster, 2, "s2", added.Identity.StoreId)],
            ConfState.Of([new(1), new(2)])
        );
        var (log, vote) = (await added.OpenAsync(PreviewTable.LogGroup, default), new HardState(7, new(1), 0));
        var batch = new WriteBatch();
        batch.SetMetadata(log, new Schema.VoterMetadata { Incarnation = Group.ToBytes(), Replica = 2 }.ToByteArray());
        batch.SetHardState(log, vote);
        await added.WriteAsync(batch);

        await PreviewTable.ConvertAsync(added, new MemoryStateStore(), "test", default);
        Assert.Equal(vote, (await added.OpenAsync(CatalogGroups.MetaId, default)).Reader.InitialState.HardState);
        await cluster.StartAllAsync();
        await cluster.HaveRowsAsync(2, "s2");
    }

    [Fact]
    public async Task A_voter_stops_at_a_command_of_a_later_release()
    {
        var (_, machine) = await ConvertAsync([new() { Replica = new(1), Name = "s1" }], ConfState.Of([new(1)]));
        var later = TableMachine.Wrap(new Schema.Command { Kind = 99 }.ToByteArray());
        var refusal = Assert.Throws<NotSupportedException>(() => machine.Apply(new CommandPosition(1, 4, 0), later));
        Assert.EndsWith("Upgrade this silo.", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_newcomer_that_never_got_its_vote_is_removed()
    {
        await using var cluster = new VoterCluster(1);
        cluster.Add("s2");
        await using (var store = await cluster.Stores.OpenAsync(Directory, default))
        {
            await WriteAsync(
                store,
                [Binding(cluster, 1, "s1", store.Identity.StoreId), Binding(cluster, 2, "s2", Guid.NewGuid())],
                ConfState.Of([new(1)]) with
                {
                    Learners = [new(2)],
                }
            );
        }

        await cluster.StartAsync("s1");
        await cluster.SeesAsync("s1", static table => table.Voters.Count == 1, "s2 has no replica any more");
    }

    [Fact]
    public async Task A_voter_dials_those_that_only_its_saved_state_names()
    {
        await using var cluster = new VoterCluster(2);
        await using (var store = await cluster.Stores.OpenAsync(Directory, default))
        {
            await WriteAsync(
                store,
                [Binding(cluster, 1, "s1", store.Identity.StoreId), Binding(cluster, 2, "s2", Guid.NewGuid())],
                ConfState.Of([new(1), new(2)]),
                commit: 2
            );
        }

        var node = await cluster.StartAsync("s1", new Dictionary<string, string> { ["s1"] = cluster.AddressOf("s1") });
        Assert.NotNull(node.Links.LinkTo("s2"));
    }

    private static VoterBinding Binding(VoterCluster cluster, long replica, string name, Guid store) =>
        new()
        {
            Replica = new ReplicaId(replica),
            Name = name,
            Store = store,
            Address = cluster.AddressOrNowhere(name),
        };

    private static Task<ILogStore> OpenAsync(VoterCluster cluster, string name) =>
        cluster.Stores.OpenAsync(new LogStoreSettings("", "", name), default).AsTask();

    // The only voter's directory.
    private static async Task WriteAsync(VoterCluster cluster)
    {
        await using var store = await cluster.Stores.OpenAsync(Directory, default);
        await WriteAsync(store, [Binding(cluster, 1, "s1", store.Identity.StoreId)], ConfState.Of([new(1)]));
    }

    // One row in the saved state; in the log behind it another one, or a change of voters.
    private static async Task WriteAsync(
        ILogStore store,
        VoterBinding[] voters,
        ConfState members,
        long commit = 3,
        ConfChangeV2? change = null
    )
    {
        var state = new Schema.State
        {
            Format = 1,
            Incarnation = Group.ToBytes(),
            Cluster = "test",
            Applied = 2,
            Version = 1,
            VersionEtag = 2,
            NextReplica = (ulong)voters[^1].Replica.Value + 1,
            Removed =
            {
                Enumerable
                    .Range(1, (int)voters[^1].Replica.Value)
                    .Where(replica => voters.All(voter => voter.Replica.Value != replica))
                    .Select(static replica => (ulong)replica),
            },
            Rows = { new SiloRow { Silo = "127.0.0.1:1@1", ETag = 2 }.ToSchema() },
            Voters = { voters.Select(static voter => voter.ToSchema()) },
        };
        var own = voters.FirstOrDefault(voter => voter.Store == store.Identity.StoreId) ?? voters[0];
        var note = new Schema.VoterMetadata { Incarnation = Group.ToBytes(), Replica = (ulong)own.Replica.Value };
        var insert = new TableCommand
        {
            Kind = TableCommandKind.Insert,
            Row = new SiloRow { Silo = "127.0.0.1:2@1" },
            Version = 2,
            VersionETag = 2,
            Nonce = Guid.NewGuid(),
        };
        var (log, saved) = (
            await store.OpenAsync(PreviewTable.LogGroup, default),
            await store.OpenAsync(PreviewTable.StateGroup, default)
        );
        var batch = new WriteBatch();
        batch.SetMetadata(log, note.ToByteArray());
        batch.Append(saved, [new Entry(1, 1, EntryType.EntryNormal, state.ToByteArray())]);
        batch.ResetTo(log, new EntryId(1, 2), members);
        batch.Append(
            log,
            [
                change is null
                    ? new Entry(1, 3, EntryType.EntryNormal, insert.Encode())
                    : new Entry(1, 3, EntryType.EntryConfChangeV2, ConfChangeCodec.Encode(change)),
            ]
        );
        batch.SetHardState(log, new HardState(1, new ReplicaId(1), commit));
        await store.WriteAsync(batch);
    }

    private static TableResult Start(TableMachine machine, VoterBinding voter)
    {
        var start = new TableCommand { Kind = TableCommandKind.VoterStarted, Voter = voter };
        var answer = machine.Apply(new CommandPosition(1, 5, 0), TableMachine.Wrap(start.Encode()));
        return TableOutcome.Decode(answer).Result;
    }

    // The state of a converted directory.
    private static async Task<(MetaMachine Catalog, TableMachine Machine)> ConvertAsync(
        VoterBinding[] voters,
        ConfState members
    )
    {
        var (store, states) = (new MemoryLogStore(), new MemoryStateStore());
        await WriteAsync(store, voters, members);
        await PreviewTable.ConvertAsync(store, states, "test", default);
        var control = await store.OpenAsync(CatalogGroups.MetaId, default);
        var catalog = new MetaMachine(MetaCodec.ReadRecord(control.Metadata).Genesis);
        var machine = new TableMachine(catalog, "test");
        ReplicaState.Of(machine, states, control.Generation).Load(control.Generation);
        return (catalog, machine);
    }

    private static string Describe(MetaMachine catalog, TableMachine machine)
    {
        var placement = catalog.Catalog.Placements[CatalogGroups.MetaId];
        return string.Join<object>(
            '\n',
            [.. catalog.Catalog.Silos, .. placement.Replicas, .. placement.Removed, .. machine.View.Voters.Values]
        );
    }
}
