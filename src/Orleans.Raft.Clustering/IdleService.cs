using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Stands in for a service of Raft clustering in a silo that uses another one (<see cref="ClusteringChoice"/>).</summary>
internal sealed class IdleService
    : ILifecycleParticipant<ISiloLifecycle>,
        IHealthFindings,
        IValidateOptions<ClusterMembershipOptions>
{
    public static IdleService Instance { get; } = new();

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) { }

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() => [];

    /// <inheritdoc/>
    public ValidateOptionsResult Validate(string? name, ClusterMembershipOptions options) => ValidateOptionsResult.Skip;
}

/// <summary>Registers services that are absent, or have a stand-in, while Raft clustering is idle.</summary>
internal static class IdleServiceRegistration
{
    public static void AddUnlessIdle<TService>(
        this IServiceCollection services,
        Func<IServiceProvider, TService> create,
        TService? idle = null
    )
        where TService : class =>
        services.AddSingleton(provider =>
            ClusteringChoice.IsIdle<IMembershipTable>(services, provider) ? idle! : create(provider)
        );

    public static void AddUnlessIdle<TService, TClass>(this IServiceCollection services, TService? idle = null)
        where TService : class
        where TClass : TService =>
        services.AddUnlessIdle<TService>(static provider => ActivatorUtilities.CreateInstance<TClass>(provider), idle);
}
