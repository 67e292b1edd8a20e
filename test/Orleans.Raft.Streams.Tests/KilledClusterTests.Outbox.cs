using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <content>A history of states, events and changes.</content>
public sealed partial class KilledClusterTests
{
    [Fact]
    public async Task Streams_and_changes_equal_the_states_and_a_bank_keeps_its_money_through_splits_kills_and_a_restore()
    {
        _rig.Settings["Orleans:GrainStorage:raft:ProviderType"] = "Raft";
        _rig.Settings["Orleans:GrainStorage:raft:Groups"] = "2";
        _rig.Settings["Orleans:GrainStorage:raft:ChangeFeedProvider"] = "events";
        _rig.Settings["Orleans:GrainStorage:PubSubStore:ProviderType"] = "Raft";
        _rig.Settings["Orleans:GrainStorage:PubSubStore:Groups"] = "1";
        _rig.Settings["Orleans:Raft:AllowClientManagement"] = "true";
        await StartAsync(1, 2, 3);
        await _rig.ConnectAsync();
        var grains = _rig.Client;
        await MigrateWithAnEventAsync(Client);
        Writer[] writers =
        [
            .. Enumerable.Range(0, 6).Select(n => new Writer(grains.GetGrain<IPlainListGrain>($"plain{n}"))),
            .. Enumerable.Range(0, 2).Select(n => new Writer(grains.GetGrain<IReentrantListGrain>($"shared{n}"))),
        ];
        using var ending = new CancellationTokenSource();
        using var backups = new TemporaryDirectory();
        var writing = Task.WhenAll(
            writers
                .Concat(writers[6..])
                .Select(writer => writer.RunAsync(ending.Token))
                .Append(Bank.RunAsync(grains, output, ending.Token))
        );
        try
        {
            await SplitAndKillAsync(grains.GetGrain<IRaftManagementGrain>(0), writers);
            Assert.Equal("yes", await _rig[1].AskAsync($"backup {backups.Path}"));
        }
        finally
        {
            await ending.CancelAsync();
            await writing;
        }

        await Task.WhenAll(writers.Select(writer => writer.CheckAsync(Client)));
        output.WriteLine(
            $"{writers.Sum(static one => one.Done.Count)} writes were done, and {writers.Sum(static one => one.Failed)} calls failed."
        );
        await Bank.ExpectAllMoneyAsync(grains);
        await _rig.DisconnectAsync();
        await _rig.KillAsync(1, 2, 3);

        // The backup was taken while transfers were under way.
        var restored = await Bank.StartAsync(queues: 3);
        await restored
            .Services.GetRequiredService<IRaftBackups>()
            .RestoreAsync("b", new RaftBackupDirectory(backups.Path));
        await Bank.ExpectAllMoneyAsync(restored.Grains);
        await restored.DisposeAsync();
    }

    private static async Task MigrateWithAnEventAsync(IServiceProvider client)
    {
        var grains = client.GetRequiredService<IGrainFactory>();
        var grain = grains.GetGrain<IPlainListGrain>("migrant");
        await RetryAsync(grain.GetAsync);
        await grain.StageAsync("before", Events);
        var (home, silos) = (await grain.MigrateAsync(null), new Dictionary<SiloAddress, SiloStatus>());
        await Until.TrueAsync(
            async () => (silos = await grains.GetGrain<IManagementGrain>(0).GetHosts(onlyActive: true)).Count == 3,
            () => "Not all silos are active."
        );
        var other = silos.Keys.First(silo => silo.ToParsableString() != home);
        await grain.MigrateAsync(other);
        await Until.TrueAsync(async () => await grain.MigrateAsync(null) != home, () => "The grain stays.");
        await grain.CommitAsync("after");
        var events = await new Replay<string>().UntilAsync(StreamOf(client, "migrant"), static one => one == "after");
        Assert.Equal(await grain.GetAsync(), events);
        Assert.Equal(["before", "after"], events);
    }

    private async Task SplitAndKillAsync(IRaftManagementGrain management, Writer[] writers)
    {
        await GoOnAsync("the start");
        Assert.Equal(2, await management.SplitGroupAsync("raft", 0));
        await StartAsync(1);
        await GoOnAsync("the kill of one");
        await StartAsync(1, 2, 3);
        await GoOnAsync("the kill of all");
        await RetryAsync(async () =>
            Assert.DoesNotContain((await management.GetPlanAsync()).UnderWay, static step =>
                step.Kind is RaftPlanStepKind.Split
            )
        );
        await GoOnAsync("the split");

        async Task GoOnAsync(string after)
        {
            var before = Array.ConvertAll(writers, static writer => writer.Done.Count);
            await Until.TrueAsync(
                () => writers.Zip(before).All(static one => one.First.Done.Count >= one.Second + 10),
                () => $"Writing does not go on after {after}."
            );
            output.WriteLine($"{TimeProvider.System.GetUtcNow():T}: writing goes on after {after}.");
        }
    }

    /// <summary>Appends unique items to one grain's list.</summary>
    private sealed class Writer(IListGrain grain)
    {
        private int _next;

        public ConcurrentQueue<string> Done { get; } = new();

        public int Failed => _next - Done.Count;

        public async Task RunAsync(CancellationToken ending)
        {
            using var pace = new PeriodicTimer(Effort.PaceOf(50));
            while (!ending.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None))
            {
                await TryAppendAsync();
            }
        }

        public async Task CheckAsync(IServiceProvider client)
        {
            await Until.TrueAsync(TryAppendAsync, () => $"{grain} takes no last item.");
            var (state, last, id) = (await grain.GetAsync(), Done.Last(), grain.GetGrainId());
            state = state[..(state.IndexOf(last) + 1)];
            Assert.Empty(Done.Except(state));
            var events = await new Replay<string>().UntilAsync(StreamOf(client, grain.GetPrimaryKeyString()), one =>
                one == last
            );
            Assert.Equal(state, events.Take(state.Count));

            var feed = client
                .GetRequiredService<IClusterClient>()
                .GetStreamProvider(Events)
                .GetStream<RaftStateChange>(RaftStateChange.StreamOf(id.Type));
            var changes = await new Replay<RaftStateChange>().UntilAsync(feed, one =>
                one.GrainId == id && one.GetState<List<string>>()!.Contains(last)
            );
            var states = changes
                .Where(one => one.GrainId == id)
                .Select(static one => one.GetState<List<string>>()!)
                .ToArray();
            Assert.Distinct(changes.Select(static one => (one.GrainId, one.ETag)));
            Assert.All(states.Zip(states.Skip(1)), static pair =>
                Assert.Equal(pair.First, pair.Second.Take(pair.First.Count))
            );
            if (grain is IPlainListGrain)
            {
                Assert.Empty(Done.Except(states.Select(static one => one[^1])));
            }
        }

        private async Task<bool> TryAppendAsync()
        {
            // A call that a killed silo has taken along would otherwise hold up the test until its timeout.
            var item = $"{Interlocked.Increment(ref _next)}";
            var error = await Record.ExceptionAsync(() => grain.AppendAsync(item).WaitAsync(TimeSpan.FromSeconds(3)));

            // Orleans cancels a call that expires while it waits for the grain directory of a killed silo.
            Assert.True(
                error is null or OrleansException or TimeoutException or OperationCanceledException,
                $"{error}"
            );
            if (error is null)
            {
                Done.Enqueue(item);
            }

            return error is null;
        }
    }
}
