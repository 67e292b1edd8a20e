using System.Globalization;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Core.Internal;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>
/// Orleans ends grains when it likes: those of replicas, of the management, and users'. Here it does so all the time,
/// while clients read and write through the provider, by themselves and through grains; a checker judges what they were
/// told. <c>ORLEANS_RAFT_CHAOS_SECONDS</c> says for how long, <c>ORLEANS_RAFT_CHAOS_SEED</c> repeats a run's choices.
/// </summary>
public sealed class DeactivationTests(ITestOutputHelper output) : IDisposable
{
    private const int DefaultSeconds = 5;
    private const int Clients = 4;
    private const int Notes = 3;

    // The meta group, the provider's and one of its own, and the guarded one.
    private const int Groups = 5;

    // Keys are left for new ones: what is judged of one key must not grow without end.
    private const long KeysChangeAfter = 4_000_000;
    private const string Attached = "attached to its grain";

    private readonly TemporaryDirectory _data = new();
    private readonly WarningLines _lines = new(LogLevel.Debug);
    private HistoryLog _log = new();

    private int Attachments => _lines.Lines.Count(line => line.Contains(Attached, StringComparison.Ordinal));

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task Histories_stay_linearizable_and_replicas_have_one_owner_while_grains_are_deactivated_at_random()
    {
        var seed = Number("ORLEANS_RAFT_CHAOS_SEED", Random.Shared.Next());
        var length = TimeSpan.FromSeconds(Number("ORLEANS_RAFT_CHAOS_SECONDS", DefaultSeconds));
        output.WriteLine($"seed {seed}, {length}");
        await using var silos = new SiloSet(3, (orleans, silo) =>
            orleans
                .AddRaft(raft =>
                    (raft.InitialSilos, raft.DataDirectory) = (
                        SiloSet.Names(3),
                        Path.Combine(_data.Path, $"s{silo + 1}")
                    )
                )
                .AddRaftGrainStorage("raft", options => (options.Groups, options.DeleteStateOnClear) = (3, true))
                .AddRaftGroup<GuardedMachine>(SiloSet.Family)
                .ConfigureServices(services => services.AddSingleton<ILoggerProvider>(_lines))
        );
        await silos.StartAsync(0, 1, 2);
        await Until.AsyncTrue(silos.Management(0).GetGroupsAsync, static all =>
            all.Length == Groups && all.All(group => group.IsWhole)
        );
        _log = new HistoryLog();
        IStorageTarget[] storages = [.. Enumerable.Range(0, 3).Select(silo => new SiloTarget(silos[silo]))];
        ProviderClient[] clients =
        [
            .. Enumerable.Range(0, Clients).Select(i => new ProviderClient($"c{i}", seed + i, storages, _log)),
        ];

        using var stop = new CancellationTokenSource();
        await Task.WhenAll([
            StopWhenEnoughAsync(length, stop),
            .. clients.Select(client => Task.Run(() => client.RunAsync(stop.Token))),
            .. Enumerable
                .Range(0, Clients)
                .Select(i => Task.Run(() => UseNotesAsync(silos, $"g{i}", new Random(seed - i), stop.Token))),
            Task.Run(() => CountAsync(silos, stop.Token)),
            Task.Run(() => DeactivateAsync(silos, new Random(seed), stop.Token)),
        ]);

        output.WriteLine($"{_log}; {Attachments} attachments");
        Safety.Check(static () => Assert.Equal(0, GuardedMachine.Overlaps));
        _log.AssertLinearizable(output, seed);

        Assert.All(await silos.Management(0).GetGroupsAsync(), group =>
            Assert.DoesNotContain(group.Replicas, replica => replica.Role is RaftReplicaRole.Faulted)
        );
    }

    private async Task StopWhenEnoughAsync(TimeSpan length, CancellationTokenSource stop)
    {
        try
        {
            using var timer = new PeriodicTimer(length);
            await timer.WaitForNextTickAsync();

            // Each replica was given back and taken over again, beyond the first time.
            await Until.AsyncTrue(() => Task.FromResult(Attachments), attachments => attachments >= 3 * Groups * 2);
        }
        finally
        {
            await stop.CancelAsync();
        }
    }

    private static int Number(string variable, int otherwise) =>
        int.TryParse(
            Environment.GetEnvironmentVariable(variable),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out var number
        )
            ? number
            : otherwise;

    // Every command is counted once, whoever runs the replica.
    private static async Task CountAsync(SiloSet silos, CancellationToken stop)
    {
        for (var count = 1L; !stop.IsCancellationRequested; count++)
        {
            var silo = (int)(count % 3);
            Assert.Equal(
                count,
                BitConverter.ToInt64((await silos.Group(silo).ProposeAsync(new byte[1], CancellationToken.None)).Span)
            );
            Assert.Equal(
                count,
                BitConverter.ToInt64(
                    (
                        await silos
                            .Group((silo + 1) % 3)
                            .ReadAsync(default, RaftReadOptions.Linearizable, CancellationToken.None)
                    ).Span
                )
            );
        }
    }

    private async Task DeactivateAsync(SiloSet silos, Random random, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        while (!stop.IsCancellationRequested)
        {
            var grains = silos[random.Next(3)].GetRequiredService<IGrainFactory>();
            switch (random.Next(20))
            {
                case 0:
                    await grains.GetGrain<IManagementGrain>(0).ForceActivationCollection(TimeSpan.Zero);
                    break;
                case 1:
                    Assert.Equal(Groups, (await grains.GetGrain<IRaftManagementGrain>(0).GetGroupsAsync()).Length);
                    await EndAsync(grains.GetGrain<IRaftManagementGrain>(0).GetGrainId());
                    break;
                case < 8:
                    await EndAsync(grains.GetGrain<INoteGrain>(NextNote(random)).GetGrainId());
                    break;
                default:
                    var group = random.Next(4) is var index and < 3
                        ? new RaftGroupId("raft", index)
                        : new RaftGroupId(SiloSet.Family, 0);
                    await EndAsync(
                        GrainId.Create("orleans.raft.replica", ReplicaKey.Of(group, $"s{random.Next(3) + 1}"))
                    );
                    break;
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);

            async Task EndAsync(GrainId grain)
            {
                var extension = grains.GetGrain<IGrainManagementExtension>(grain);
                await (random.Next(3) == 0 ? extension.MigrateOnIdle() : extension.DeactivateOnIdle());
            }
        }
    }

    private string NextNote(Random random) => $"n{_log.Now / KeysChangeAfter}-{random.Next(Notes)}";

    private async Task UseNotesAsync(SiloSet silos, string name, Random random, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        for (var i = 0; !stop.IsCancellationRequested; i++)
        {
            var key = NextNote(random);
            var grain = silos[random.Next(3)].GetRequiredService<IGrainFactory>().GetGrain<INoteGrain>(key);
            var isRead = random.Next(3) == 0;
            var text = $"{name}.{i}";
            var operation = new RegisterOperation(
                isRead ? RegisterAction.Read : RegisterAction.Write,
                text,
                null,
                RegisterResult.Done,
                _log.Now,
                0,
                name
            );
            try
            {
                if (isRead)
                {
                    operation = operation with { Value = await grain.ReadAsync() };
                }
                else if (await grain.SetAsync(text) is var outcome and not "done")
                {
                    operation = operation with { Result = RegisterResult.Unknown };
                    if (outcome == "failed")
                    {
                        continue;
                    }
                }

                _log.Add(key, operation with { Returned = _log.Now });
            }
            catch (Exception exception)
                when (exception is OrleansException or TimeoutException or OperationCanceledException)
            {
                // The call was lost with an activation; what it did meanwhile nobody was told.
                if (!isRead)
                {
                    _log.Add(key, operation with { Result = RegisterResult.Unknown });
                }
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private sealed class SiloTarget(IServiceProvider silo) : IStorageTarget
    {
        private readonly IGrainStorage _storage = silo.GetRequiredKeyedService<IGrainStorage>("raft");

        public Task<ProviderAnswer> DoAsync(string verb, string key, string? etag, string? text) =>
            StorageCaller.DoAsync(_storage, verb, key, etag, text);
    }
}
