using System.Diagnostics.Metrics;
using ClusteringSilo;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Orleans.Runtime.GrainDirectory;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>One silo whose questions to the voters can be held back.</summary>
[Trait("Pace", "Light")]
public sealed class LeaseSceneTests : IDisposable
{
    private readonly TemporaryDirectory _data = new();
    private readonly int[] _ports = SiloSet.FreePorts(3);

    public void Dispose() => _data.Dispose();

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Without_an_answer_a_silo_refuses_calls_and_ticks_says_why_and_goes_on_when_one_comes()
    {
        var gate = new GatedReads();
        using var host = Build(gate.AddTo);
        await host.StartAsync();
        var grains = host.Services.GetRequiredService<IGrainFactory>();
        var health = host.Services.GetRequiredService<HealthCheckService>();
        var ticking = grains.GetGrain<ITickingGrain>("once and again");
        await ticking.Start();
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync()).Status);
        Assert.Equal(0.75, SecondsLeft(host));

        gate.EndLease();
        var refused = (await Assert.ThrowsAsync<RaftUnavailableException>(ticking.Ticks)).Message;
        Assert.Equal(0, SecondsLeft(host));
        Assert.Contains("The call was refused before it began. The membership table has not confirmed", refused);
        Assert.Contains("its lease is 0.75 s", refused);
        Assert.Contains(
            "Grain calls are held or refused",
            (await health.CheckHealthAsync()).Entries["raft-single-activation"].Description
        );
        Assert.Equal(TickingGrain.Counted, await AfterTicksWereDueAsync());

        gate.IsShut = false;
        var before = await Until.AsyncTrue(ticking.Ticks, static _ => true);
        await Until.AsyncTrue(ticking.Ticks, now => now.Often > before.Often && now.Once == 1);
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync()).Status);
        await host.StopAsync();
    }

    [Fact]
    public async Task Calls_and_activations_that_waited_while_the_lease_ended_do_not_begin()
    {
        var (gate, hold) = (new GatedReads(), new HeldGrain.Hold());
        using var host = Build(silo => gate.AddTo(silo.ConfigureServices(services => services.AddSingleton(hold))));
        await host.StartAsync();
        var grains = host.Services.GetRequiredService<IGrainFactory>();
        var running = Call("busy");
        await Until.AsyncTrue(() => Task.FromResult(hold.Waits), static waits => waits == 1);
        Task[] waiting = [Call("busy"), Call("state")];
        await Until.AsyncTrue(() => Task.FromResult(hold.Waits), static waits => waits == 2);

        gate.EndLease();
        hold.Release();
        await running;
        foreach (var call in waiting.Append(Call("new")))
        {
            await Assert.ThrowsAsync<RaftUnavailableException>(() => call);
        }

        Assert.Equal(["busy"], hold.Activated);
        await host.StopAsync();

        Task Call(string key) => grains.GetGrain<IHeldGrain>(key).Call();
    }

    [Fact]
    public async Task A_grain_gets_ticks_until_its_last_call_has_ended_as_in_Orleans()
    {
        using var host = Build(static silo =>
            new GatedReads().AddTo(silo.AddIncomingGrainCallFilter(LeavingGrain.WatchAsync))
        );
        await host.StartAsync();
        var grains = host.Services.GetRequiredService<IGrainFactory>();
        Assert.True(await grains.GetGrain<ILeavingGrain>("stays").Ticks(leaves: false));
        Assert.True(await grains.GetGrain<ILeavingGrain>("leaves").Ticks(leaves: true));
        await host.StopAsync();
    }

    [Fact]
    public async Task Stateless_workers_are_served_while_the_silo_has_its_lease()
    {
        var gate = new GatedReads();
        using var host = Build(gate.AddTo);
        await host.StartAsync();
        var worker = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IWorkerGrain>(0);
        Assert.Equal(42, await worker.Double(21));

        gate.EndLease();
        await Assert.ThrowsAsync<RaftUnavailableException>(() => worker.Double(21));
        await host.StopAsync();
    }

    [Fact]
    public async Task An_observer_in_a_silo_is_called_without_a_lease()
    {
        var (gate, observer) = (new GatedReads(), new Observer());
        using var host = Build(gate.AddTo);
        await host.StartAsync();
        var reference = host.Services.GetRequiredService<IGrainFactory>().CreateObjectReference<IDoubling>(observer);

        gate.EndLease();
        Assert.Equal(42, await reference.Double(21));
        GC.KeepAlive(observer);
        await host.StopAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_caller_gets_a_copy_of_the_result_or_the_exception(bool yields)
    {
        using var host = Build(static silo => silo.UseRaftSingleActivation());
        await host.StartAsync();
        var grain = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IListGrain>("k");

        var list = await grain.Get(yields);
        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => grain.Fail(yields));
        Assert.Equal([1], list);
        Assert.Equal("as asked", failure.Message);
        await host.StopAsync();
    }

    [Fact]
    public async Task A_grain_that_is_its_own_filter_filters_its_calls()
    {
        using var host = Build(static silo => silo.UseRaftSingleActivation());
        await host.StartAsync();
        var grain = host.Services.GetRequiredService<IGrainFactory>().GetGrain<ISelfFilteringGrain>("k");
        Assert.Equal(2, await grain.One());
        await host.StopAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_filter_that_was_added_before_or_after_sees_the_exception_of_a_call(bool isAfter)
    {
        using var host = Build(silo =>
            _ = isAfter
                ? silo.UseRaftSingleActivation().AddIncomingGrainCallFilter(TranslateAsync)
                : silo.AddIncomingGrainCallFilter(TranslateAsync).UseRaftSingleActivation()
        );
        await host.StartAsync();
        var grain = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IListGrain>("k");
        await Assert.ThrowsAsync<NotSupportedException>(() => grain.Fail(yields: false));
        await host.StopAsync();

        static async Task TranslateAsync(IIncomingGrainCallContext call)
        {
            try
            {
                await call.Invoke();
            }
            catch (InvalidOperationException) when (call.Grain is ListGrain)
            {
                throw new NotSupportedException();
            }
        }
    }

    [Theory]
    [InlineData("none")]
    [InlineData("before")]
    [InlineData("after")]
    public async Task The_directory_uses_the_direct_mapped_cache_unless_the_application_has_its_own(string own)
    {
        using var host = Build(silo =>
            _ = own switch
            {
                "before" => silo.ConfigureServices(AddCache).UseRaftSingleActivation(),
                "after" => silo.UseRaftSingleActivation().ConfigureServices(AddCache),
                _ => silo.UseRaftSingleActivation(),
            }
        );
        await host.StartAsync();
        var grain = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IPlaceGrain>("k");
        await grain.Where();

        var cache = host.Services.GetRequiredService<IGrainDirectoryCache>();
        Assert.Equal(own == "none", cache is DirectMappedCache);
        Assert.True(cache.LookUp(grain.GetGrainId(), out _, out _));
        await host.StopAsync();

        static void AddCache(IServiceCollection services) =>
            services.AddSingleton(static provider =>
                GrainDirectoryCacheFactory.CreateGrainDirectoryCache(provider, new GrainDirectoryOptions())
            );
    }

    [Fact]
    public async Task A_question_that_a_frozen_voter_never_answers_is_given_up_and_asked_again()
    {
        var gate = new GatedReads();
        using var host = Build(gate.AddTo);
        await host.StartAsync();
        var lease = host.Services.GetRequiredService<SiloLease>();

        await gate.LoseNextAsync();
        gate.EndLease();
        Assert.False(lease.IsValid);
        gate.IsShut = false;

        await Until.AsyncTrue(() => Task.FromResult(lease.IsValid), static isValid => isValid);
        await host.StopAsync();
    }

    [Fact]
    public async Task A_late_removal_that_names_no_activation_leaves_the_entry()
    {
        using var host = Build(static silo => silo.UseRaftSingleActivation());
        await host.StartAsync();
        var grain = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IPlaceGrain>("k");
        await grain.Where();
        var directory = host.Services.GetRequiredKeyedService<IGrainDirectory>("default");
        var entry = (await directory.Lookup(grain.GetGrainId()))!;

        await directory.Unregister(new GrainAddress { GrainId = entry.GrainId, SiloAddress = entry.SiloAddress });
        Assert.Equal(entry, await directory.Lookup(entry.GrainId));
        await directory.Unregister(entry);
        Assert.Null(await directory.Lookup(entry.GrainId));
        await host.StopAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Configuration_alone_turns_it_on_and_a_call_checks_again_behind_other_filters(bool isCalled)
    {
        using var host = Build(
            silo =>
            {
                silo.AddIncomingGrainCallFilter(static call => call.Invoke());
                _ = isCalled ? silo.UseRaftSingleActivation() : silo;
            },
            new Dictionary<string, string?>
            {
                ["Orleans:GrainDirectory:Default:ProviderType"] = "RaftSingleActivation",
                ["Orleans:GrainDirectory:Default:Lease"] = "00:00:57",
            }
        );
        await host.StartAsync();
        Assert.Equal(TimeSpan.FromSeconds(57), host.Services.GetRequiredService<SiloLease>().Length);
        Assert.True(host.Services.GetRequiredService<SiloLease>().IsValid);
        Assert.Equal(isCalled, host.Services.GetServices<IIncomingGrainCallFilter>().Last() is LateLeaseFilter);
        await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IPlaceGrain>("k").Where();
        await host.StopAsync();
    }

    [Theory]
    [InlineData(
        0.4,
        "RaftSingleActivationOptions.Lease: found 00:00:00.4000000; expected 00:00:00.5000000 to 00:01:00"
    )]
    [InlineData(61, "RaftSingleActivationOptions.Lease: found 00:01:01")]
    public async Task A_lease_out_of_range_fails_at_the_start(double lease, string message)
    {
        var failure = await Assert.ThrowsAsync<OrleansConfigurationException>(async () =>
        {
            using var host = Build(silo =>
                silo.UseRaftSingleActivation(options => options.Lease = TimeSpan.FromSeconds(lease))
            );
            await host.StartAsync();
        });
        Assert.Contains(message, failure.Message);
    }

    [Fact]
    public void It_says_that_it_needs_voters()
    {
        var failure = Assert.Throws<InvalidOperationException>(() =>
            new HostApplicationBuilder().UseOrleans(static silo =>
            {
                silo.UseLocalhostClustering();
                silo.UseRaftSingleActivation();
            })
        );
        Assert.Contains("Call UseRaftClustering before it", failure.Message);
    }

    private static async Task<(int, int)> AfterTicksWereDueAsync()
    {
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds(0.6));
        await pace.WaitForNextTickAsync();
        return TickingGrain.Counted;
    }

    private static double SecondsLeft(IHost host)
    {
        var (meters, left) = (host.Services.GetRequiredService<IMeterFactory>(), double.NaN);
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == "orleans-raft-lease-left")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => left = value);
        listener.Start();
        listener.RecordObservableInstruments();
        return left;
    }

    private IHost Build(Action<ISiloBuilder> configure, Dictionary<string, string?>? more = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection(
            new Dictionary<string, string?>
            {
                ["Orleans:Name"] = "s1",
                ["Orleans:ClusterId"] = "lease",
                ["Orleans:ServiceId"] = "lease",
                ["Orleans:Clustering:ProviderType"] = "Raft",
                ["Orleans:Clustering:DataDirectory"] = _data.Path,
                ["Orleans:Clustering:Voters:s1"] = $"127.0.0.1:{_ports[0]}",
                ["Orleans:Endpoints:AdvertisedIPAddress"] = "127.0.0.1",
                ["Orleans:Endpoints:SiloPort"] = $"{_ports[1]}",
                ["Orleans:Endpoints:GatewayPort"] = $"{_ports[2]}",
            }
        );
        builder.Configuration.AddInMemoryCollection(more);
        builder.UseOrleans(configure);
        return builder.Build();
    }

    private sealed class Observer : IDoubling
    {
        public Task<int> Double(int number) => Task.FromResult(2 * number);
    }
}
