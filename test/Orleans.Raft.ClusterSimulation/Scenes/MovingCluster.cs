using System.Runtime.CompilerServices;
using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A cluster whose provider of states declares a move from or to a <see cref="SimOtherStorage"/>.</summary>
internal sealed class MovingCluster : IDisposable
{
    private const string OtherName = "other";

    public MovingCluster(World world, Mix mix, bool otherDeletesOnClear)
    {
        Other = new SimOtherStorage(world, otherDeletesOnClear);
        Cluster = new SimCluster(world, mix with { ConfigureMore = Configure + mix.ConfigureMore }, new SimSink(world));
    }

    public SimCluster Cluster { get; }

    public SimOtherStorage Other { get; }

    /// <summary>What silos declare when they start next; null for no move.</summary>
    public bool? IsOutward { get; set; } = false;

    /// <summary>The beginning of the keys that the listing leaves out.</summary>
    public string? Unlisted { get; set; }

    /// <summary>The rule for keys that silos declare when they start next.</summary>
    public Func<string, string>? KeyRule { get; set; }

    /// <summary>Whether a listing waits before it looks at the other storage.</summary>
    public bool HoldsListing { get; set; }

    /// <summary>How long each pass has taken to get to the end of the listing.</summary>
    public List<TimeSpan> Passes { get; } = [];

    public static IRaftMoveManagement ManagementOf(SimSilo silo) =>
        Remote.To(silo, static own => own.Services.GetRequiredKeyedService<IRaftMoveManagement>(SiloServices.Storage));

    public async Task<IRaftMoveManagement> AnyAsync() => ManagementOf(await Cluster.AnyAsync());

    /// <summary>Waits until the listing has been copied, and the mirror has caught up.</summary>
    public Task CatchUpAsync() =>
        Cluster.World.UntilAsync("the move does not catch up", Seconds(120), async () =>
            await (await AnyAsync()).GetStatusAsync() is var status && status is { IsSettled: true, Pending: 0 }
                ? null
                : $"{status} {string.Join(", ", status.Problems)}"
        );

    /// <summary>Restarts one silo after another with another declaration.</summary>
    public async Task DeployAsync(bool? isOutward, bool staysHealthy = true)
    {
        IsOutward = isOutward;
        foreach (var machine in Cluster.Machines)
        {
            await machine.StopAsync();
            machine.Start();
            await (staysHealthy ? Health.AwaitAsync(Cluster) : Cluster.World.WaitAsync(Seconds(10)));
        }
    }

    /// <summary>Waits until the verdict of each silo has a text. None may have a key with the word "secret".</summary>
    public async Task AwaitFindingAsync(string text)
    {
        foreach (var silo in Cluster.Active.ToList())
        {
            await Cluster.World.UntilAsync($"{silo.Name} does not say '{text}'", Seconds(60), async () =>
            {
                var advice = (
                    await silo.Process.CallAsync(() => silo.Local.GetHealthWithClusterAsync(default))
                ).Advise();
                Assert.DoesNotContain("secret", advice, StringComparison.Ordinal);
                return advice.Contains(text, StringComparison.Ordinal) ? null : advice;
            });
        }
    }

    public void Dispose() => Cluster.Destroy();

    private void Configure(ISiloBuilder silo)
    {
        var isOutward = IsOutward;
        silo.Services.AddKeyedSingleton<IGrainStorage>(OtherName, Other);
        silo.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
        {
            var move = isOutward switch
            {
                true => options.MoveTo(OtherName, List),
                false => options.MoveFrom(OtherName, List),
                null => null,
            };
            move?.WithState<Note>(MovingWorkload.Name, MovingWorkload.Name);
            move?.ListsAll = true;
            _ = KeyRule is null ? null : move?.WithKeys(MovingWorkload.Name, KeyRule);
        });
    }

    private async IAsyncEnumerable<RaftStateId> List(
        RaftMoveContext context,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        while (HoldsListing)
        {
            await Cluster.World.WaitAsync(Millis(100));
        }

        var began = Cluster.World.Now;
        await foreach (
            var id in Other
                .List(context, cancellationToken)
                .Where(id => Unlisted is null || !$"{id.GrainId.Key}".StartsWith(Unlisted, StringComparison.Ordinal))
        )
        {
            yield return id;
        }

        Passes.Add(Cluster.World.Now - began);
    }
}
