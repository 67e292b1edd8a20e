using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>Pending events through splits, recoveries and restores, and the calls of a reentrant grain.</summary>
public sealed class OutboxMoveTests
{
    private readonly ModelQueues _queues = new();

    [Fact]
    [Trait("Suite", "Slow")]
    public void Streams_equal_states_whatever_overlaps_or_gets_lost_while_groups_split()
    {
        for (var seed = 1; seed <= Effort.Of(60); seed++)
        {
            var error = Record.Exception(() => RunSplits(seed));
            Assert.True(error is null, $"Seed {seed}: {error}");
        }
    }

    [Fact]
    public void Both_groups_of_a_split_count_their_own_events_and_relay_them_in_any_order()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        using var silo = NewSilo(model, _queues);
        var grains = Enumerable.Range(0, 16).Select(key => new ModelGrain(silo, key)).ToArray();
        model.Order.Run(async () =>
        {
            await WriteAsync(grains, 1);
            await model.DriveAsync(model.Plan(0));
            await WriteAsync(grains, 2);
            var heads = (await ModelQueues.LanesOfAsync(model[0])).Concat(await ModelQueues.LanesOfAsync(model[1]));
            Assert.Equal(32, heads.Sum(static one => one.Head.Events));
            await _queues.CarryAsync(model[1], model[0]);
            Assert.True(await _queues.CarryAsync(model[1], model[0]));
        });
        Assert.All(grains, grain => Assert.Equal([1, 2], _queues.EventsOf<int>(grain.Stream)));
    }

    [Fact]
    public void A_target_relays_its_events_although_it_has_copied_a_head_that_the_source_counted_after_Seal()
    {
        var met = 0;
        for (var attempt = 0; attempt < 48; attempt++)
        {
            var (model, queues) = (new SplitModel(SplitModel.States, 1, seed: attempt), new ModelQueues());
            using var silo = NewSilo(model, queues);
            var grain = new ModelGrain(silo, attempt % 4);
            model.Order.Run(async () =>
            {
                var driving = model.DriveAsync(model.Plan(0));
                await Task.WhenAll(driving, WriteLaterAsync(turns: attempt / 2), CountAfterSealAsync(driving));
                met +=
                    HeadsOf(model[1]).Count(static row => OutboxHead.Decode(row.Value, default).Events == 0)
                    * model[1].Rows.Count(static row => OutboxKeys.IsEvent(row.Key));
                await queues.CarryAsync(model[0], model[1]);
            });
            Assert.Equal([1], queues.EventsOf<int>(grain.Stream));

            async Task WriteLaterAsync(int turns)
            {
                await model.Order.YieldAsync(turns);
                await grain.AddAndWriteAsync(1);
            }

            async Task CountAfterSealAsync(Task driving)
            {
                while (!driving.IsCompleted && model[0].Status.Progress.Stage is not SplitStage.Sealed)
                {
                    await model.Order.YieldAsync();
                }

                foreach (var head in HeadsOf(model[0]))
                {
                    model[0]
                        .Apply(
                            new OutboxMessage(OutboxMessageKind.Remove, OutboxKeys.LaneOf(head.Key).Encode()).Encode()
                        );
                }
            }
        }

        Assert.NotEqual(0, met);

        static StateRow[] HeadsOf(ModelGroup group) =>
            [.. group.Rows.Where(static row => row.Key.AsSpan().StartsWith(OutboxKeys.Heads.From.Span))];
    }

    [Fact]
    public void After_a_recovery_a_relayed_event_is_not_repeated_and_a_new_one_is_not_taken_for_a_lost_one()
    {
        var (before, after) = (
            new SplitModel(SplitModel.States, 1, seed: 1),
            new SplitModel(SplitModel.States, 1, seed: 1)
        );
        using var first = NewSilo(before, _queues);
        using var second = NewSilo(after, _queues);
        var (old, recovered) = (new ModelGrain(first, 0), new ModelGrain(second, 0));
        before.Order.Run(async () =>
        {
            await old.AddAndWriteAsync(1);
            await old.AddAndWriteAsync(2);
            await _queues.CarryAsync(before[0]);
        });

        // The survivor has only the first write. The former leader's command to remove both events arrives late.
        after[0].Apply(before[0].Log[0]);
        after[0].Term++;
        after.Order.Run(async () =>
        {
            await recovered.ReadAsync();
            await recovered.AddAndWriteAsync(3);
            await _queues.TryRelayAsync(_queues.Sent[0].Queue, _queues.Sent[0].Content, default);
            after[0].Apply(before[0].Log[^1]);
            await _queues.CarryAsync(after[0]);
        });
        Assert.Equal([1, 2, 3], _queues.EventsOf<int>(old.Stream));
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(3, false)]
    public void Events_that_are_restored_into_other_groups_in_any_order_enter_their_streams_once(
        int groups,
        bool splits
    )
    {
        var (before, after) = (
            new SplitModel(SplitModel.States, 2, seed: 1),
            new SplitModel(SplitModel.States, groups, seed: 1)
        );
        using var first = NewSilo(before, _queues);
        using var second = NewSilo(after, _queues);
        var grains = Enumerable.Range(0, 16).Select(key => new ModelGrain(first, key)).ToArray();
        before.Order.Run(async () =>
        {
            await WriteAsync(grains, 1);
            await WriteAsync(grains, 2);

            // The queues take some of the events, and the outboxes keep all.
            _queues.MaxBytes = 300;
            await _queues.CarryAsync(before[0], before[1]);
        });
        Assert.InRange(grains.Sum(grain => _queues.EventsOf<int>(grain.Stream).Length), 1, 31);
        _queues.MaxBytes = long.MaxValue;
        after.Order.Run(async () =>
        {
            var owners = new SlotOwners(
                await GroupFamily.FindAsync(second.GetRequiredService<IRaftGroupFactory>(), SplitModel.States, default)
            );
            Assert.True(!splits || await after.TryDriveAsync(after.Plan(0)));
            var rows = before[0].Rows.Concat(before[1].Rows).Where(static row => OutboxKeys.IsEvent(row.Key)).Reverse();
            foreach (var row in rows.Concat(rows))
            {
                var record = new RaftStateRecord(
                    GrainId.Create(GrainType.Create("any"), new IdSpan(row.Key)),
                    "any",
                    row.Value
                );
                await OutboxBackup.RestoreAsync(owners, record, default);
            }

            await WriteAsync([.. grains.Select((_, key) => new ModelGrain(second, key))], 3);
            IRaftGroup[] all = [.. Enumerable.Range(0, after.Family.Count).Select(index => after[index])];
            await _queues.CarryAsync(all);
            Assert.True(await _queues.CarryAsync(all));
        });
        Assert.All(grains, grain => Assert.Equal([1, 2, 3], _queues.EventsOf<int>(grain.Stream)));
    }

    [Fact]
    public void Only_a_lane_without_a_write_since_its_split_gets_an_excess_which_shrinks_with_it()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        using var silo = NewSilo(model, _queues);
        var grains = Enumerable.Range(0, 16).Select(key => new ModelGrain(silo, key)).ToArray();
        model.Order.Run(async () =>
        {
            await WriteAsync(grains, 1);
            var (lane, _) = (await ModelQueues.LanesOfAsync(model[0]))[0];

            // Without an excess, replicas of earlier releases write the same row.
            Assert.Equal(52, (await AcceptAsync(1)).Encode().Length);
            await model.DriveAsync(model.Plan(0));
            var counted = await AcceptAsync(long.MaxValue);
            Assert.Equal(0, (await AcceptAsync(counted.Bytes + 1)).Excess);
            Assert.Equal(counted.Bytes, (await AcceptAsync(counted.Bytes)).Excess);
            await WriteAsync(grains, 2);
            var head = await AcceptAsync(1);
            Assert.Equal(counted.Bytes, head.Excess);
            Assert.InRange(head.CountedBytes, 1, head.Bytes - 1);

            var row = new StateRow(OutboxKeys.EventOf(lane, new(0, 1, 0)), new byte[head.CountedBytes]);
            Assert.Equal(0, head.Without(row).CountedBytes);
            Assert.Equal(head.Without(row).Bytes, head.Without(row).With(row).Excess);

            async Task<OutboxHead> AcceptAsync(long limit)
            {
                await model[0].ProposeAsync(OutboxMessage.AcceptExcess(lane, limit).Encode(), default);
                var stored = model[0].Rows.Single(one => one.Key.SequenceEqual(OutboxKeys.HeadOf(lane)));
                return OutboxHead.Decode(stored.Value, default);
            }
        });
    }

    [Fact]
    public void An_event_that_is_added_during_a_write_goes_with_the_next_one_and_during_a_read_fails_it()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        using var silo = NewSilo(model, _queues);
        var grain = new ModelGrain(silo, 0);
        model.Order.Run(async () =>
        {
            var writing = grain.AddAndWriteAsync(1);
            grain.Add(2);
            await writing;
            await _queues.CarryAsync(model[0]);
            Assert.Equal([1], _queues.EventsOf<int>(grain.Stream));
            await grain.WriteAsync();

            var reading = grain.ReadAsync();
            grain.Add(3);
            await reading;

            // The write of that event may come after another call's write.
            await Assert.ThrowsAsync<InconsistentStateException>(() => grain.AddAndWriteAsync(4));
            await Assert.ThrowsAsync<InconsistentStateException>(grain.WriteAsync);
            await grain.ReadAsync();
            await grain.AddAndWriteAsync(4);
            await _queues.CarryAsync(model[0]);
        });
        Assert.Equal([1, 2, 4], grain.Numbers);
        Assert.Equal([1, 2, 4], _queues.EventsOf<int>(grain.Stream));
    }

    private static ServiceProvider NewSilo(SplitModel model, ModelQueues queues, string? feed = null) =>
        model.NewSilo(options => options.ChangeFeedProvider = feed, ModelGrain.Services(queues));

    private static async Task WriteAsync(ModelGrain[] grains, int number)
    {
        foreach (var grain in grains)
        {
            await grain.AddAndWriteAsync(number);
        }
    }

    private static void RunSplits(int seed)
    {
        var model = new SplitModel(SplitModel.States, 1, seed) { LosesOneIn = 8 };
        var (queues, isOver) = (new ModelQueues { Order = model.Order }, false);
        using var silo = NewSilo(model, queues, ModelQueues.Name);
        ModelGrain[] grains = [];
        model.Order.Run(async () =>
        {
            var writers = Task.WhenAll(
                Enumerable.Range(0, 6).Select(key => WriteUntilAsync(model, silo, key, () => isOver))
            );
            var relays = Task.WhenAll(RelayAsync(), RelayAsync());
            await model.Order.YieldAsync(20);
            await model.DriveAsync(model.Plan(0));
            await Task.WhenAll(model.DriveAsync(model.Plan(0)), model.DriveAsync(model.Plan(1)));
            isOver = true;
            grains = await writers;
            await relays;
            (model.LosesOneIn, queues.Order) = (0, null);
            while (!await queues.CarryAsync(model[3], model[2], model[1], model[0])) { }
        });

        // Whatever a relay has ever sent may arrive once more.
        queues.Sent.ForEach(sent => queues.Apply(sent.Queue, sent.Content));
        var changes = queues.EventsOf<RaftStateChange>(RaftStateChange.StreamOf(grains[0].Id.Type));
        Assert.Distinct(changes.Select(static change => change.ETag));
        foreach (var grain in grains)
        {
            Assert.Equal(grain.Numbers, queues.EventsOf<int>(grain.Stream));
            var states = changes
                .Where(change => change.GrainId == grain.Id)
                .Select(static change => change.GetState<List<int>>()!)
                .ToArray();
            Assert.Equal(
                states.Select(static state => state.Count).Distinct().Order(),
                states.Select(static state => state.Count)
            );
            Assert.Equal(grain.Numbers, states[^1]);
        }

        async Task RelayAsync()
        {
            while (!isOver)
            {
                var group = model[model.Order.Random.Next(model.Family.Count)];
                group.Term += model.Order.Random.Next(10) == 0 ? 1 : 0;
                var error = await Record.ExceptionAsync(() => queues.CarryAsync(group));
                Assert.True(error is null or OutcomeUnknownException, $"{error}");
                await model.Order.YieldAsync(model.Order.Random.Next(30));
            }
        }
    }

    // After a failure it writes on, reads, or is activated again. It ends with a write that is done.
    private static async Task<ModelGrain> WriteUntilAsync(
        SplitModel model,
        ServiceProvider silo,
        int key,
        Func<bool> isOver
    )
    {
        var grain = new ModelGrain(silo, key);
        for (var number = 0; ; number++)
        {
            await model.Order.YieldAsync(model.Order.Random.Next(60));
            var error = await Record.ExceptionAsync(() => grain.AddAndWriteAsync(number));
            Assert.True(error is null or OutcomeUnknownException, $"{error}");
            if (error is null && isOver())
            {
                return grain;
            }

            for (var choice = error is null ? 0 : model.Order.Random.Next(3); choice > 0; )
            {
                grain = choice == 1 ? grain : new ModelGrain(silo, key);
                choice = await Record.ExceptionAsync(grain.ReadAsync) is OutcomeUnknownException ? 2 : 0;
            }
        }
    }
}
