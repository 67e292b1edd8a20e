using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.EventSourcing;
using Orleans.EventSourcing.CustomStorage;
using Orleans.EventSourcing.LogStorage;
using Orleans.EventSourcing.StateStorage;
using Orleans.Hosting;
using Orleans.Messaging;
using Orleans.Placement;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Cluster.Tests.Reminders;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// What the product assumes of Orleans, and no check at the start can see. These tests are quick, so the workflow runs
/// them on each new release and prerelease of Orleans.
/// </summary>
[Trait("Suite", "Quick")]
public sealed class OrleansAssumptionTests
{
    private static readonly CancellationToken None = CancellationToken.None;

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task An_eviction_is_judged_however_it_is_written_unless_it_was_requested_or_ends_a_predecessor()
    {
        using var data = new TemporaryDirectory();
        await using var silos = new LocalSilos(1) { HasOwnClustering = true };
        await silos.StartAsync([0], (orleans, _) => orleans.UseRaftClustering(clustering =>
            {
                clustering.Voters["s1"] = $"127.0.0.1:{LoopbackPorts.Take(1)[0]}";
                clustering.DataDirectory = data.Path;
                clustering.EvictAfter = TimeSpan.FromMinutes(1);
            }));
        var table = silos[0].GetRequiredService<IMembershipTable>();
        var membership = silos[0].GetRequiredService<IClusterMembershipService>();
        var own = silos[0].GetRequiredService<ILocalSiloDetails>().SiloAddress;

        var other = await InsertAsync(SiloAddress.New(IPAddress.Loopback, LoopbackPorts.Take(1)[0], 1));
        var read = await table.ReadAllAsync(None);
        var (entry, etag) = read.TryGet(other)!;
        entry.Status = SiloStatus.Dead;
        entry.AddSuspector(own, TimeProvider.System.GetUtcNow().UtcDateTime);
        Assert.False(await table.UpdateRowAsync(entry, etag, read.Version.Next(), None));

        await membership.TryKill(other);
        await IsDeadAsync(other);
        await IsDeadAsync(await InsertAsync(SiloAddress.New(own.Endpoint, own.Generation - 1)));

        async Task<SiloAddress> InsertAsync(SiloAddress silo)
        {
            var now = TimeProvider.System.GetUtcNow().UtcDateTime;
            var joining = new MembershipEntry
            {
                SiloAddress = silo,
                SiloName = "other",
                HostName = "localhost",
                Status = SiloStatus.Joining,
                StartTime = now,
                IAmAliveTime = now,
            };
            await Until.TrueAsync(
                async () => await table.InsertRowAsync(joining, (await table.ReadAllAsync(None)).Version.Next(), None),
                "the row is inserted"
            );
            return silo;
        }

        Task IsDeadAsync(SiloAddress silo) =>
            Until.TrueAsync(
                async () =>
                {
                    await membership.Refresh();
                    return (await table.ReadAllAsync(None)).TryGet(silo)?.Item1.Status is SiloStatus.Dead;
                },
                $"{silo} is dead"
            );
    }

    [Fact]
    public async Task The_stages_of_Raft_lie_between_the_right_steps_of_a_silos_start_and_stop()
    {
        var seen = new ConcurrentQueue<string>();
        await using var silos = new LocalSilos(2);
        await silos.StartAsync([0], static (_, _) => { });
        await silos.StartAsync([1], (orleans, _) =>
            orleans.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(services => new Stages(services, seen))
        );
        var grain = silos[1].GetRequiredService<IGrainFactory>().GetGrain<IAssumedGrain>(0);
        await grain.IsCalledFromOutsideAsync();
        await silos.StopAsync(1);
        Assert.Equal(
            [
                "open: None, not read",
                "peer check: None",
                "check: Joining",
                "hand-over: Active, with its grain",
                "drain: without its grain",
            ],
            seen
        );
    }

    [Fact]
    public async Task A_silos_own_call_is_not_external_and_a_missing_grain_service_is_recognized()
    {
        await using var silos = new LocalSilos(1);
        await silos.StartAsync([0], static (_, _) => { });
        var grains = silos[0].GetRequiredService<IGrainFactory>();
        Assert.False(await grains.GetGrain<IAssumedGrain>(0).IsCalledFromOutsideAsync());

        var own = silos[0].GetRequiredService<ILocalSiloDetails>().SiloAddress;
        var missing = SystemTargetGrainId.Create(SystemTargetGrainId.CreateGrainType("missing"), own).GrainId;
        var rejection = await Assert.ThrowsAsync<OrleansMessageRejectionException>(() =>
            grains.GetGrain<IAssumedGrain>(missing).IsCalledFromOutsideAsync()
        );
        Assert.True(OrleansTexts.IsMissingService(rejection), rejection.Message);
    }

    [Fact]
    public async Task Orleans_own_reminder_provider_also_skips_a_first_tick_that_is_due_during_the_registration()
    {
        var period = TimeSpan.FromSeconds(1);
        await using var silos = new LocalSilos(1);
        await silos.StartAsync([0], (orleans, _) => orleans
                .UseInMemoryReminderService()
                .Configure<ReminderOptions>(options => options.MinimumReminderPeriod = period)
                .AddIncomingGrainCallFilter(async call =>
                {
                    if (
                        call.MethodName is nameof(IReminderTable.UpsertRow)
                        && call.Request.GetArgument(0) is ReminderEntry row
                    )
                    {
                        await Until.TrueAsync(() => TimeProvider.System.GetUtcNow() > row.StartAt + (period / 10));
                    }

                    await call.Invoke();
                }));
        var key = $"{Guid.NewGuid()}";
        await silos[0].GetRequiredService<IGrainFactory>().GetGrain<IAlarmGrain>(key).SetAsync(period);

        await Until.TrueAsync(() => AlarmGrain.Ticks.GetValueOrDefault(key) is { IsEmpty: false });
        var first = AlarmGrain.Ticks[key].First();
        Assert.InRange(first.CurrentTickTime - first.FirstTickTime, 0.9 * period, TimeSpan.MaxValue);
    }

    [Fact]
    public void Transactional_event_sourced_and_memory_storage_types_have_the_names_by_which_they_are_recognized()
    {
        Assert.Equal(StateKind.Transactional, DeclaredStates.KindOf(typeof(AccountGrain), "balance", "deleting"));
        Assert.Equal(StateKind.EventSourced, DeclaredStates.KindOf(typeof(SumGrain), typeof(SumGrain).FullName!));
        Assert.Equal(StateKind.Transactional, DeclaredStates.KindOfStored(typeof(TransactionalStateRecord<>)));
        Assert.Equal(StateKind.EventSourced, DeclaredStates.KindOfStored(typeof(GrainStateWithMetaData<>)));
        Assert.Equal(StateKind.EventSourced, DeclaredStates.KindOfStored(typeof(LogStateWithMetaData<>)));
        Assert.Equal("ITransactionalStateFactory", typeof(ITransactionalStateFactory).Name);
        Assert.NotNull(typeof(SumGrain).GetInterface("Orleans.EventSourcing.ILogConsistencyProtocolParticipant"));

        using var host = new LocalSilos(1).Build(0, static orleans =>
            orleans.AddMemoryGrainStorage("memory").AddLogStorageBasedLogConsistencyProviderAsDefault()
        );
        Assert.True(BackingRegistration.IsInMemory(host.Services, "memory"));
        Assert.Equal(
            typeof(LogStateWithMetaData<List<string>>),
            DeclaredStates.EventSourcedClassOf(typeof(Sourced), host.Services)
        );
        using var empty = new ServiceCollection().BuildServiceProvider();
        Assert.Equal(
            typeof(GrainStateWithMetaData<List<int>>),
            DeclaredStates.EventSourcedClassOf(typeof(Sourced), empty)
        );
    }

    [Theory]
    [InlineData(typeof(RaftMembershipTable), typeof(IMembershipTable), 8)]
    [InlineData(typeof(LeasedMembershipTable), typeof(IMembershipTable), 8)]
    [InlineData(typeof(RaftGatewayListProvider), typeof(IGatewayListProvider), 2)]
    [InlineData(typeof(RaftReminderTable), typeof(IReminderTable), 8)]
    [InlineData(typeof(AgentSubscriptions), typeof(IStreamPubSub), 3)]
    public void Orleans_calls_our_methods_with_cancellation_although_the_oldest_Orleans_lacks_them(
        Type ours,
        Type contract,
        int count
    ) =>
        Assert.Equal(
            count,
            ours.GetInterfaceMap(contract)
                .TargetMethods.Count(method =>
                    method.DeclaringType == ours
                    && method.GetParameters().LastOrDefault()?.ParameterType == typeof(CancellationToken)
                )
        );

    private abstract class Sourced : JournaledGrain<List<int>, List<string>>;

    private sealed class Stages(IServiceProvider services, ConcurrentQueue<string> seen)
        : ILifecycleParticipant<ISiloLifecycle>
    {
        private ISiloStatusOracle Oracle => services.GetRequiredService<ISiloStatusOracle>();

        private bool IsRead =>
            services
                .GetRequiredService<IClusterMembershipService>()
                .CurrentSnapshot.Members.Values.Any(static one => one.Name == "s1");

        private string Grain =>
            new LocalActivations(services).All.Any(static one => one.GrainInstance is AssumedGrain)
                ? "with its grain"
                : "without its grain";

        public void Participate(ISiloLifecycle lifecycle)
        {
            lifecycle.Subscribe("test", SiloStages.OpenStores, _ => AddAsync($"open: {Describe()}"));
            lifecycle.Subscribe("test", SiloStages.Join, async _ =>
            {
                // The membership service gets the table that was read a moment later.
                await Until.TrueAsync(() => IsRead);
                await AddAsync($"peer check: {Describe()}");
            });
            lifecycle.Subscribe(
                "test",
                SiloStages.CheckCluster,
                _ => AddAsync($"check: {Describe()}"),
                _ => AddAsync($"drain: {Grain}")
            );
            lifecycle.Subscribe(
                "test",
                SiloStages.HandOver,
                static _ => Task.CompletedTask,
                _ => AddAsync($"hand-over: {Describe()}, {Grain}")
            );
        }

        private string Describe()
        {
            var status = Oracle.CurrentStatus is SiloStatus.Created ? SiloStatus.None : Oracle.CurrentStatus;
            return IsRead ? $"{status}" : $"{status}, not read";
        }

        private Task AddAsync(string line)
        {
            seen.Enqueue(line);
            return Task.CompletedTask;
        }
    }
}

internal interface IAssumedGrain : IGrainWithIntegerKey
{
    Task<bool> IsCalledFromOutsideAsync();
}

[PreferLocalPlacement]
internal sealed class AssumedGrain : Grain, IAssumedGrain, IIncomingGrainCallFilter
{
    private bool _isExternal = true;

    public Task Invoke(IIncomingGrainCallContext context)
    {
        _isExternal = ClientGuard.IsExternal(context.SourceId);
        return context.Invoke();
    }

    public Task<bool> IsCalledFromOutsideAsync() => Task.FromResult(_isExternal);
}
