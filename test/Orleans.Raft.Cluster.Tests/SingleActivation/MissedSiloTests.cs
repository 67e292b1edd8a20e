using System.Reflection;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Placement;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>The owner of the whole directory reads no membership while a visitor takes its range and leaves.</summary>
[Trait("Pace", "Light")]
public sealed class MissedSiloTests : IDisposable
{
    private static readonly string[] Names = ["home", "owner", "visitor"];

    private readonly TemporaryDirectory _data = new();
    private readonly int[] _ports = SiloSet.FreePorts((2 * Names.Length) + 1);
    private readonly Dictionary<string, SkippingTable> _tables = Names.ToDictionary(
        static name => name,
        static _ => (SkippingTable)DispatchProxy.Create<ICancellableMembershipTable, SkippingTable>()
    );

    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TaskCompletionSource<IGrainContext>? _held;
    private volatile Task? _answer;
    private TimeSpan _stuckAfter = TimeSpan.FromHours(2);

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task A_grain_that_was_registered_with_a_silo_that_came_and_went_is_not_activated_again()
    {
        using IHost home = Build(0),
            owner = Build(1),
            visitor = Build(2);
        await home.StartAsync();
        await owner.StartAsync();
        await WhereAsync(owner, "the range is taken");
        _tables["owner"].Hide(static _ => true);
        _tables["visitor"].SkipsOwnStart = true;
        var starting = visitor.StartAsync();
        await Until.AsyncTrue(() => Task.FromResult(_answer is not null), static isAsked => isAsked);

        // The owner stays blind unless the visitor has to wait for it.
        var hasAnswered = _answer!.IsCompleted;
        _tables["owner"].Hide(_ => hasAnswered);
        await starting;
        await SeesAsync(home, active: 3);
        Assert.Equal("home", await WhereAsync(home, "grain"));

        var stopping = visitor.StopAsync();
        await SeesAsync(home, active: 2);
        _tables["owner"].Hide(static _ => false);
        await SeesAsync(owner, active: 2);
        Assert.Equal("home", await WhereAsync(owner, "grain"));

        await stopping;
        await Task.WhenAll(owner.StopAsync(), SeesAsync(home, active: 1));
        await home.StopAsync();
    }

    [Fact]
    public async Task A_grain_that_deactivates_while_its_range_is_recovered_is_not_activated_again_before_its_last_call_ends()
    {
        using IHost home = Build(0),
            owner = Build(1);
        await home.StartAsync();
        var held = _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
        var waiting = WhereAsync(home, "grain");
        var leaving = await held.Task;
        leaving.Deactivate(new(DeactivationReasonCode.ApplicationRequested, "as DeactivateOnIdle does"));

        // The owner recovers its range. Orleans omits the grains that are being deactivated.
        _tables["owner"].SkipsOwnStart = true;
        await owner.StartAsync();
        var entry = await owner.Services.GetRequiredKeyedService<IGrainDirectory>("default").Lookup(leaving.GrainId);
        _released.SetResult();
        Assert.Equal(leaving.ActivationId, entry?.ActivationId);

        Assert.Equal("home", await waiting);
        await leaving.Deactivated;
        Assert.Equal("owner", await WhereAsync(owner, "grain"));
        await Task.WhenAll(owner.StopAsync(), SeesAsync(home, active: 1));
        await home.StopAsync();
    }

    [Fact]
    public async Task A_call_that_waited_in_an_earlier_filter_is_served_by_a_deactivating_grain_that_is_still_the_only_one()
    {
        using var home = Build(0);
        await home.StartAsync();

        // Waits for the silo's own recoveries, which come with its start.
        await WhereAsync(home, "grain");
        var held = _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
        var waiting = WhereAsync(home, "grain");
        (await held.Task).Deactivate(new(DeactivationReasonCode.ApplicationRequested, "as DeactivateOnIdle does"));
        _released.SetResult();
        Assert.Equal("home", await waiting);
        await home.StopAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_call_that_waited_in_an_earlier_filter_does_not_begin_on_an_activation_given_up_as_stuck(
        bool isDeactivating
    )
    {
        _stuckAfter = TimeSpan.FromMilliseconds(100);
        using var home = Build(0);
        await home.StartAsync();

        // Waits for the silo's own recoveries, which come with its start.
        await WhereAsync(home, "grain");
        var held = _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
        var waiting = WhereAsync(home, "grain");
        var stuck = await held.Task;
        if (isDeactivating)
        {
            stuck.Deactivate(new(DeactivationReasonCode.ApplicationRequested, "as DeactivateOnIdle does"));
        }

        // Orleans looks for a stuck activation when a call arrives. The next activation answers those that have waited.
        List<Task<string>> later = [];
        await Until.AsyncTrue(
            () =>
            {
                later.Add(WhereAsync(home, "grain"));
                return Task.FromResult(later.Exists(static call => call.IsCompletedSuccessfully));
            },
            static isAnswered => isAnswered
        );

        _released.SetResult();
        var refused = await Assert.ThrowsAsync<SiloUnavailableException>(() => waiting);
        Assert.Contains("waited in a call filter", refused.Message, StringComparison.Ordinal);
        await home.StopAsync();
    }

    /// <summary>Calls a grain, which is placed on the calling silo if the directory does not know it.</summary>
    private static async Task<string> WhereAsync(IHost silo, string key)
    {
        RequestContext.Set(
            IPlacementDirector.PlacementHintKey,
            silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress
        );
        return await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IPlaceGrain>(key).Where();
    }

    private static Task<int> SeesAsync(IHost silo, int active) =>
        Until.AsyncTrue(
            async () =>
            {
                var membership = silo.Services.GetRequiredService<IClusterMembershipService>();
                await membership.Refresh();
                return membership.CurrentSnapshot.Members.Values.Count(static member =>
                    member.Status is SiloStatus.Active
                );
            },
            seen => seen == active
        );

    private async Task HoldAsync(IIncomingGrainCallContext context)
    {
        if (context.Grain is PlaceGrain && _held?.TrySetResult(context.TargetContext) is true)
        {
            await _released.Task;
        }

        await context.Invoke();
    }

    private IHost Build(int index) =>
        SiloHost.Build(
            new SiloArguments(
                Names[index],
                _ports[index],
                _ports[Names.Length + index],
                Path.Combine(_data.Path, Names[index]),
                new Dictionary<string, string> { ["home"] = $"127.0.0.1:{_ports[^1]}" }
            ),
            static _ => { },
            also: silo => Configure(silo, Names[index])
        );

    private void Configure(ISiloBuilder silo, string name)
    {
        var table = silo.Services.Last(static service => service.ServiceType == typeof(IMembershipTable));
        silo.Services.AddSingleton(services =>
        {
            _tables[name].Table = (IMembershipTable)table.ImplementationFactory!(services);
            return (IMembershipTable)_tables[name];
        });
        silo.Configure<ClusterMembershipOptions>(static membership =>
        {
            // The tests decide when a silo is declared dead, and when each other one learns of it.
            (membership.UseLivenessGossip, membership.NumMissedProbesLimit) = (false, 1_000);
            membership.TableRefreshTimeout = TimeSpan.FromSeconds(5);
        });
        silo.Configure<SiloMessagingOptions>(messaging => messaging.MaxRequestProcessingTime = _stuckAfter);

        // A range reaches up to the next silo's boundary, so the last active one of the three has nearly all.
        silo.Configure<GrainDirectoryOptions>(directory =>
            directory.GetPartitionBoundaries = (address, _) => [(uint)Array.IndexOf(_ports, address.Endpoint.Port)]
        );
        if (name == "owner")
        {
            silo.Services.Insert(0, ServiceDescriptor.Singleton<IIncomingGrainCallFilter>(new VisitorWatch(this)));
        }

        silo.AddIncomingGrainCallFilter(HoldAsync);
        silo.UseRaftSingleActivation(static options => options.Lease = TimeSpan.FromMinutes(1));
    }

    private sealed class VisitorWatch(MissedSiloTests test) : IIncomingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) =>
            context.MethodName == "RecoverRegisteredActivations"
            && context.Request.GetArgument(2) is SiloAddress asker
            && asker.Endpoint.Port == test._ports[2]
                ? test._answer = context.Invoke()
                : context.Invoke();
    }
}
