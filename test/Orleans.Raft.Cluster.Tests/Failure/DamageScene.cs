using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

/// <summary>Silos on disks that audit every second, with two groups of rows, and ways to damage them.</summary>
internal sealed class DamageScene : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly ConcurrentDictionary<string, string> _acknowledged = new();
    private readonly int _count;

    public DamageScene(int count = 3, TimeSpan? interval = null, Action<ISiloBuilder, int>? more = null)
    {
        _count = count;
        Silos = new SiloSet(
            count,
            (orleans, silo) =>
            {
                orleans.Services.AddHealthChecks().AddRaft();
                more?.Invoke(orleans, silo);
                orleans
                    .AddRaft(options =>
                    {
                        (options.InitialSilos, options.DataDirectory) = (SiloSet.Names(count), PathOf(silo));
                        (options.AuditInterval, options.SettleTime) = (
                            interval ?? TimeSpan.FromSeconds(1),
                            TimeSpan.Zero
                        );
                        (options.CompactionEntries, options.CompactionTailEntries) = (50, 10);
                    })
                    .AddRaftEngine(static engine => engine.SegmentBytes = 1 << 20)
                    .Services.AddStoredRaftGroup<RowsMachine>(SiloSet.Family, static options => options.Groups = 2);
            },
            canRestartFirst: true
        );
    }

    public SiloSet Silos { get; }

    public string PathOf(int silo, params string[] names) => Path.Combine([_directory.Path, $"s{silo + 1}", .. names]);

    public RaftSilo RaftOf(int silo) => Silos[silo].GetRequiredService<LocalRaft>().Opened;

    /// <summary>Starts the silos, and writes until the first group's log was cut and its rows are in table files.</summary>
    public async Task StartAsync()
    {
        await Silos.StartAsync([.. Enumerable.Range(0, _count)]);
        await Silos.BecomeWholeAsync();
        for (var i = 0; i < 100; i++)
        {
            await WriteAsync(0, $"k{i}");
        }

        await UntilAsync(() => Silos.Running.All(silo => ReplicaOf(silo, new(SiloSet.Family, 0)).CompactedIndex > 0));
    }

    public Replica ReplicaOf(int silo, RaftGroupId group) => RaftOf(silo).Groups.ReplicaOf(group)!;

    /// <summary>Writes through a silo while something happens. No write may fail.</summary>
    public async Task WriteDuringAsync(int silo, Func<Task> happening)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        var task = happening();
        for (var i = 0; !task.IsCompleted; i++)
        {
            await WriteAsync(silo, $"often{i % 50}");
            await timer.WaitForNextTickAsync();
        }

        await task;
    }

    /// <summary>Gives a row another value on one replica, with a valid checksum.</summary>
    public async Task ChangeRowAsync(int silo, string key, string value)
    {
        var states = RaftOf(silo).Shared.StateStore;
        var batch = new StateBatch(states, ReplicaOf(silo, new(SiloSet.Family, 0)).Generation);
        batch.Put(StateKeys.OfUser(Encoding.UTF8.GetBytes(key)), Encoding.UTF8.GetBytes(value));
        await states.WriteAsync(batch);
    }

    /// <summary>Flips a bit in the first block of the largest table file, and returns the file's name.</summary>
    public string FlipInTable(int silo) =>
        Flip(
            new DirectoryInfo(PathOf(silo, "state")).GetFiles("*.sst").MaxBy(static file => file.Length)!.FullName,
            100
        );

    /// <summary>Flips a bit in the header of the log's first batch, and returns the file's name.</summary>
    public string FlipInLog(int silo) => Flip(Directory.GetFiles(PathOf(silo, "log"), "0*.wal").Min()!, 520);

    /// <summary>Waits until a group's replica on a silo is another than it was, and all groups have three that work.</summary>
    public async Task BecomeRebuiltAsync(int silo, RaftGroupId group, long former)
    {
        await Until.AsyncTrue(
            () => Silos.Management(0).GetGroupsAsync(),
            groups =>
                groups.All(static one => one is { IsWhole: true, Replicas.Length: 3 })
                && groups
                    .Single(one => (one.Name, one.Index) == (group.Name, group.Index))
                    .Replicas.Any(one => one.Silo == $"s{silo + 1}" && one.Replica > former)
        );
    }

    /// <summary>A silo's own replica has every acknowledged write.</summary>
    public async Task AssertAllOnAsync(int silo)
    {
        foreach (var (key, value) in _acknowledged)
        {
            await Until.AsyncTrue(
                async () =>
                    Encoding.UTF8.GetString(
                        (await ReplicaOf(silo, new(SiloSet.Family, 0)).QueryAsync(Encoding.UTF8.GetBytes(key))).Span
                    ),
                found => found == value
            );
        }
    }

    public async Task<HealthReportEntry> CheckHealthAsync(int silo) =>
        (await Silos[silo].GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raft"];

    public static Task UntilAsync(Func<bool> isSo) => Until.AsyncTrue(() => Task.FromResult(isSo()), static so => so);

    public async ValueTask DisposeAsync()
    {
        await Silos.DisposeAsync();
        _directory.Dispose();
    }

    private static string Flip(string path, long offset)
    {
        using var file = File.OpenHandle(
            path,
            FileMode.Open,
            FileAccess.ReadWrite,
            FileShare.ReadWrite | FileShare.Delete
        );
        var one = new byte[1];
        Assert.Equal(1, RandomAccess.Read(file, one, offset));
        RandomAccess.Write(file, [(byte)(one[0] ^ 4)], offset);
        return Path.GetFileName(path);
    }

    private async Task WriteAsync(int silo, string key)
    {
        var value = Guid.NewGuid().ToString();
        Assert.Equal(_acknowledged.GetValueOrDefault(key, ""), await SiloSet.SetAsync(Silos.Group(silo), key, value));
        _acknowledged[key] = value;
    }

    /// <summary>Like <see cref="KeyValueMachine"/>, in rows.</summary>
    private sealed class RowsMachine : IStoredStateMachine
    {
        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            var split = command.Span.IndexOf((byte)'=');
            var before = rows.Get(command.Span[..split]);
            rows.Put(command.Span[..split], command[(split + 1)..].ToArray());
            return before is [(byte)'!', ..] ? throw new FormatException("the row is garbage") : before;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => rows.Get(query.Span);
    }
}
