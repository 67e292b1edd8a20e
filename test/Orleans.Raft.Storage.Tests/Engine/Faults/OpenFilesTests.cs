using System.Runtime.InteropServices;
using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>The application has used up the process's file descriptors: the stores wait, and lose nothing.</summary>
[Trait("Verdict", "Final")]
public sealed class OpenFilesTests(ITestOutputHelper output)
{
    private const int Tables = 40;

    private static readonly LogStoreSettings Settings = new("/disk", "service", "silo-1");
    private static readonly RaftEngineOptions Options = new() { SegmentBytes = 64 << 10, CacheBytes = 0 };
    private static readonly RaftGroupId Orders = new("orders", 1);

    [Fact]
    public async Task A_refused_descriptor_anywhere_is_asked_for_again_and_a_power_cut_loses_nothing()
    {
        var seed = Environment.TickCount;
        output.WriteLine($"seed {seed}");
        var script = Script.Make(seed, steps: 200);
        var expected = await ScriptRun.ExpectAsync(script);
        var refusals = 0;
        for (var round = 0; round < 10; round++)
        {
            var (disk, random) = (new SimulatedDisk(round), new Random(unchecked(seed + round)));
            var run = new ScriptRun(new InlineLogStore(disk, Settings, Options));
            disk.IsOutOfHandles = () => random.Next(4) == 0 && ++refusals > 0;
            for (var step = 0; step < script.Count; step++)
            {
                var before = refusals;
                await run.DoAsync(script[step]);
                if (refusals > before || step == script.Count - 1)
                {
                    var cut = disk.Fork(step);
                    cut.PowerCut();
                    var found = await ScriptRun.DescribeAsync(new InlineLogStore(cut, Settings, Options));
                    Assert.Equal(expected[step + 1], found);
                }
            }
        }

        Assert.NotEqual(0, refusals);
    }

    [Fact]
    public async Task A_log_names_the_limit_while_its_writes_wait_and_then_continues()
    {
        var disk = new SimulatedDisk(1);
        await using var store = WalLogStore.Open(disk, Settings, Options, TimeProvider.System);
        var log = await store.OpenAsync(Orders, default);
        disk.IsOutOfHandles = static () => true;
        var writing = WriteEntriesAsync(store, log);
        await Until.TrueAsync(() => store.IsFull, "the log is short of descriptors");
        Assert.Contains("'ulimit -n'", store.GetStatus().Shortage);
        Assert.DoesNotContain("volume", store.GetStatus().Shortage);
        Assert.True(store.GetStatus().LacksFiles);
        Assert.False(writing.IsCompleted);

        disk.IsOutOfHandles = null;
        await writing.WaitAsync(Until.Limit);
        await Until.TrueAsync(() => !store.IsFull, "the shortage is over");
        Assert.Null(store.GetStatus().Failure);
    }

    [SkippableFact]
    [Trait("Suite", "Slow")]
    public async Task Real_stores_flush_read_and_scan_once_there_are_descriptors_again()
    {
        Requires.That(OperatingSystem.IsLinux(), "Linux");
        using var data = new TemporaryDirectory();
        await Child.RunAsync(typeof(OpenFilesTests).Assembly.Location, "open-files", data.Path);
    }

    /// <summary>The process of that test. It needs one of its own, since the limit applies to all threads.</summary>
    internal static async Task ExhaustAsync(string directory)
    {
        StartPoolThreads();
        var (settings, engine) = (new LogStoreSettings(directory, "service", "s1"), new StorageEngine(Options));
        await using var store = await engine.OpenAsync(settings, default);
        var log = await store.OpenAsync(Orders, default);
        await using (var first = (RocksStateStore)await engine.OpenAsync(settings, store, default))
        {
            // Files that do not overlap are moved down and not merged, and an opening preloads only some of them.
            for (var row = 0; row < Tables; row++)
            {
                await WriteRowAsync(first, generation: 1, row, isApplied: false);
            }
        }

        await using var state = (RocksStateStore)await engine.OpenAsync(settings, store, default);
        await WhileExhaustedAsync(store, () => Task.Run(() => ReadRows(state, Tables - 20)));
        await WhileExhaustedAsync(store, () => Task.Run(() => ScanRows(state)));
        await WhileExhaustedAsync(store, () => WriteRowAsync(state, generation: 2, row: 1, isApplied: true));
        Assert.Equal(1, state.GetDurableApplied(2).Position.Index);
        await WhileExhaustedAsync(store, () => WriteEntriesAsync(store, log));
        Assert.Null(store.GetStatus().Failure);
    }

    private static void ReadRows(IStateStore state, int count) =>
        Assert.All(Enumerable.Range(0, count), row => Assert.Equal(row, state.Get(1, [(byte)row])![0]));

    private static void ScanRows(RocksStateStore state)
    {
        using var view = state.OpenBriefView(1);
        Assert.Equal(Enumerable.Range(0, Tables), view.Scan(default, default).Select(static row => (int)row.Key[0]));
    }

    private static async Task WhileExhaustedAsync(ILogStore store, Func<Task> start)
    {
        await Until.TrueAsync(() => store.GetStatus().Shortage is null, "the earlier shortage is over");

        // Loading an assembly takes a descriptor too.
        Assert.All(Array.Empty<int>().Select(static one => one), static one => Assert.Equal([0], new[] { one }));
        const int LimitOfFiles = 7;
        var limits = new long[2];
        Assert.Equal(0, getrlimit(LimitOfFiles, limits));
        Assert.Equal(0, setrlimit(LimitOfFiles, [3, limits[1]]));
        Task work;
        try
        {
            work = start();
            await Until.TrueAsync(() => work.IsCompleted || store.GetStatus().Shortage is not null, "the work waits");
        }
        finally
        {
            Assert.Equal(0, setrlimit(LimitOfFiles, limits));
        }

        var shortage = store.GetStatus().Shortage;
        await work.WaitAsync(Until.Limit);
        Assert.Contains("'ulimit -n', which was", shortage);
    }

    // The runtime ends a process whose pool cannot start a thread.
    private static void StartPoolThreads()
    {
        var count = Math.Max(16, Environment.ProcessorCount);
        Assert.True(ThreadPool.SetMinThreads(count, count) && ThreadPool.SetMaxThreads(count, count));
        using var together = new Barrier(count);
        Task.WaitAll(Enumerable.Range(0, count).Select(_ => Task.Run(together.SignalAndWait)));
    }

    private static async Task WriteRowAsync(IStateStore state, long generation, int row, bool isApplied)
    {
        var batch = new StateBatch(state, generation)
        {
            Applied = isApplied ? new AppliedState(new EntryId(1, row), ConfState.Of([new(1)])) : null,
        };
        batch.Put([(byte)row], [(byte)row]);
        await state.WriteAsync(batch);
        await state.FlushAsync(default);
    }

    private static async Task WriteEntriesAsync(ILogStore store, GroupLog log)
    {
        for (var index = 1; index <= 40; index++)
        {
            await DiskFailureTests.Write(store, log, index, new byte[10 << 10]);
        }
    }

    [DllImport("libc")]
    private static extern int getrlimit(int resource, [Out] long[] limits);

    [DllImport("libc")]
    private static extern int setrlimit(int resource, long[] limits);
}
