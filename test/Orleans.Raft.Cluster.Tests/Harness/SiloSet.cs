using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests;

/// <summary>
/// Silos as generic hosts over TCP, on Orleans' production directory. The first is the primary of the membership and
/// must outlive the others.
/// </summary>
public sealed class SiloSet : IAsyncDisposable
{
    public const string Family = "pairs";

    private readonly LocalSilos _silos;
    private readonly Action<ISiloBuilder, int> _configure;
    private readonly SharedMembership? _membership;

    /// <summary>Prepares silos.</summary>
    /// <param name="count">How many.</param>
    /// <param name="configure">What they have.</param>
    /// <param name="canRestartFirst">True: membership is the test's own, so that the first silo too can stop while the
    /// others run.</param>
    public SiloSet(int count, Action<ISiloBuilder, int> configure, bool canRestartFirst = false)
    {
        _membership = canRestartFirst ? new SharedMembership() : null;
        _silos = new LocalSilos(count) { Service = $"test-{Guid.NewGuid():N}", HasGateways = true };
        _configure = configure;
    }

    /// <summary>Service id, under which the directories are kept.</summary>
    public string Service => _silos.Service;

    /// <summary>Options of silos that are born together and keep nothing on disk.</summary>
    public static Action<RaftOptions> InMemory(int silos) =>
        options => (options.InMemory, options.InitialSilos) = (true, Names(silos));

    public static IList<string> Names(int count) => [.. Enumerable.Range(1, count).Select(number => $"s{number}")];

    public IServiceProvider this[int silo] => _silos[silo];

    public IRaftGroup Group(int silo, int index = 0) =>
        this[silo].GetRequiredService<IRaftGroupFactory>().GetGroup(Family, index);

    public IRaftManagementGrain Management(int silo) =>
        this[silo].GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);

    public Task<RaftGroupStatus> MetaStatusAsync(int silo) => Management(silo).GetGroupAsync("$meta", 0);

    /// <summary>Starts silos together: the first start of each needs the others.</summary>
    public Task StartAsync(params int[] silos) => _silos.StartAsync(silos, Configure);

    /// <summary>Waits until each running silo knows the groups of a family, and finds all groups whole.</summary>
    public Task BecomeWholeAsync(string family = Family) =>
        Task.WhenAll(
            Running.Select(silo =>
                Until.AsyncTrue(this[silo].GetRequiredService<LocalRaft>().Management.GetGroupsAsync, groups =>
                    groups.Any(group => group.Name == family) && groups.All(group => group.IsWhole)
                )
            )
        );

    /// <summary>
    /// Makes membership show a silo as active that is not there, or as dead again. Needs a membership of the test's
    /// own.
    /// </summary>
    public void ShowGhost(int silo, SiloStatus status) =>
        _membership!.WriteGhost(
            SiloAddress.New(_silos.EndpointOf(silo), int.MaxValue),
            LocalSilos.NameOf(silo),
            status
        );

    /// <summary>Silos that run and are not being stopped.</summary>
    public IEnumerable<int> Running => _silos.Running;

    /// <summary>
    /// Gives all silos other addresses from their next start on. Needs a membership of the test's own.
    /// </summary>
    public void MoveAll() => _silos.MoveAll();

    /// <summary>Stops silos at the same time, as when a whole cluster is shut down.</summary>
    public Task StopTogetherAsync(params int[] silos) => Task.WhenAll(silos.Select(silo => StopAsync(silo)));

    public async Task StopAsync(params int[] silos)
    {
        foreach (var silo in silos)
        {
            await _silos.StopAsync(silo);
        }
    }

    public ValueTask DisposeAsync() => _silos.DisposeAsync();

    public static async Task<string> SetAsync(IRaftGroup group, string key, string value)
    {
        var before = await group.ProposeAsync(Encoding.UTF8.GetBytes($"{key}={value}"), CancellationToken.None);
        return Encoding.UTF8.GetString(before.Span);
    }

    public static async Task<string> GetAsync(IRaftGroup group, string key)
    {
        var value = await group.ReadAsync(
            Encoding.UTF8.GetBytes(key),
            RaftReadOptions.Linearizable,
            CancellationToken.None
        );
        return Encoding.UTF8.GetString(value.Span);
    }

    private void Configure(ISiloBuilder orleans, int silo)
    {
        orleans.ConfigureLogging(static logging => logging.AddFilter("Orleans.Raft", LogLevel.Debug));
        if (_membership is not null)
        {
            orleans.Services.AddSingleton<IMembershipTable>(_membership);
        }

        // Tests place leaders by hand; those of balancing turn it on.
        orleans.Services.Configure<RaftOptions>(options => options.LeaderBalancing = false);
        _configure(orleans, silo);
    }

    /// <inheritdoc cref="LoopbackPorts.Take"/>
    public static int[] FreePorts(int count) => LoopbackPorts.Take(count);
}
