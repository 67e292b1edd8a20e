using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>Grains that are still in Orleans' list of activations after a reset has deactivated them.</summary>
public sealed class RestlessGrainTests
{
    [Fact]
    public async Task A_reset_ends_a_grain_whose_constructor_failed_before_Orleans_listed_it()
    {
        var failures = new ConcurrentQueue<string>(["The fake is not ready."]);
        await using var test = await RaftTestCluster.StartAsync(1, silo =>
            silo.AddRaftGrainStorage("raft", options => options.Groups = 1)
                .Services.AddSingleton(failures)
                .Insert(0, ServiceDescriptor.Singleton<IGrainContextActivatorProvider, LateListing>())
        );
        var grain = test.Client.GetGrain<IRestlessGrain>(GrainId.Create(FragileGrain.Type, "f"));
        var failure = await Assert.ThrowsAnyAsync<Exception>(grain.PingAsync);
        Assert.Contains("The fake is not ready.", $"{failure}", StringComparison.Ordinal);

        await test.ResetAsync();
        await grain.PingAsync();
    }

    [Fact]
    public async Task A_reset_ends_a_pool_that_has_missed_the_end_of_its_stateless_worker()
    {
        await using var test = await RaftTestCluster.StartAsync(1, silo =>
            silo.AddRaftGrainStorage("raft", options => options.Groups = 1).Services.AddSingleton(new List<Guid>())
        );
        var grain = test.Client.GetGrain<IRestlessGrain>(GrainId.Create(UnobservedWorker.Type, "w"));
        for (var round = 0; round < 3; round++)
        {
            await grain.PingAsync();
            await test.ResetAsync();
        }

        Assert.Equal(3, test.Services.GetRequiredService<List<Guid>>().Distinct().Count());
    }

    [Fact]
    public async Task A_reset_names_the_grains_that_keep_being_called()
    {
        await using var test = await RaftTestCluster.StartAsync(1, silo =>
            silo.AddRaftGrainStorage("raft", options => options.Groups = 1)
        );
        await test.Client.GetGrain<IRestlessGrain>(GrainId.Create(RestlessGrain.Type, "r")).PingAsync();
        test.Timeout = TimeSpan.FromSeconds(1);
        var failure = await Assert.ThrowsAsync<TimeoutException>(() => test.ResetAsync());
        Assert.Contains("restless/r", failure.Message, StringComparison.Ordinal);
    }

    /// <summary>Holds Orleans up between starting an activation and listing it, as a busy machine can.</summary>
    private sealed class LateListing(IServiceProvider services) : IGrainContextActivatorProvider, IGrainContextActivator
    {
        private IGrainContextActivator? _inner;
        private int _created;

        public bool TryGet(GrainType grainType, [NotNullWhen(true)] out IGrainContextActivator? activator)
        {
            activator = this;
            return grainType == GrainType.Create(FragileGrain.Type)
                && services
                    .GetServices<IGrainContextActivatorProvider>()
                    .Any(one => one != this && one.TryGet(grainType, out _inner));
        }

        public IGrainContext CreateContext(GrainAddress address, IConfigureGrainContext[] configureActions)
        {
            var context = _inner!.CreateContext(address, configureActions);
            if (Interlocked.Increment(ref _created) == 1)
            {
                Assert.True(SpinWait.SpinUntil(() => context.Deactivated.IsCompleted, Until.Limit));
            }

            return context;
        }
    }
}

public interface IRestlessGrain : IGrainWithStringKey
{
    Task PingAsync();
}

/// <summary>Its constructor fails once for each text in the queue.</summary>
[GrainType(Type)]
public sealed class FragileGrain : Grain, IRestlessGrain
{
    public const string Type = "fragile";

    public FragileGrain(ConcurrentQueue<string> failures)
    {
        if (failures.TryDequeue(out var failure))
        {
            throw new InvalidOperationException(failure);
        }
    }

    public Task PingAsync() => Task.CompletedTask;
}

/// <summary>The first one's pool does not hear of its end, as if it had ended before the pool began to listen.</summary>
[GrainType(Type), Concurrency.StatelessWorker(1)]
public sealed class UnobservedWorker(List<Guid> called) : Grain, IRestlessGrain
{
    public const string Type = "unobserved";

    private readonly Guid _id = Guid.CreateVersion7();

    public Task PingAsync()
    {
        if (called is [])
        {
            var observer = typeof(Silo).Assembly.GetType("Orleans.Runtime.IActivationLifecycleObserver", true)!;
            typeof(IGrainContext)
                .GetMethod(nameof(IGrainContext.SetComponent))!
                .MakeGenericMethod(observer)
                .Invoke(GrainContext, [null]);
        }

        called.Add(_id);
        return Task.CompletedTask;
    }
}

/// <summary>Activates another one when it deactivates.</summary>
[GrainType(Type)]
public sealed class RestlessGrain : Grain, IRestlessGrain
{
    public const string Type = "restless";

    public Task PingAsync() => Task.CompletedTask;

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        GrainFactory.GetGrain<IRestlessGrain>(GrainId.Create(Type, $"r{Guid.CreateVersion7():N}")).PingAsync();
}
