using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Numbered grain states in a <see cref="Scene"/>.</summary>
internal static class Notes
{
    private const string Name = "note";

    /// <summary>Adds their provider. It does not pack, so a long text makes a large row.</summary>
    public static ISiloBuilder AddNotes(
        this ISiloBuilder orleans,
        int groups,
        int factor = 3,
        params RaftIndex[] indexes
    ) => orleans.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
        {
            (options.Groups, options.ReplicationFactor, options.Packing) = (groups, factor, RaftStatePacking.None);
            Array.ForEach(indexes, options.Indexes.Add);
        });

    public static async Task<GrainState<Note>> ReadAsync(this Scene silos, int silo, int key)
    {
        var state = new GrainState<Note>();
        await StorageOf(silos[silo]).ReadStateAsync(Name, GrainId.Create(Name, $"{key}"), state);
        return state;
    }

    /// <summary>Reads a state and gives it a text. Returns the new ETag.</summary>
    public static async Task<string?> WriteAsync(this Scene silos, int silo, int key, string text)
    {
        var state = await silos.ReadAsync(silo, key);
        state.State = new Note { Text = text };
        await StorageOf(silos[silo]).WriteStateAsync(Name, GrainId.Create(Name, $"{key}"), state);
        return state.ETag;
    }

    /// <summary>Writes a state without reading it, as an active grain does.</summary>
    public static Task WriteAsync(this Scene silos, int silo, int key, GrainState<Note> state) =>
        StorageOf(silos[silo]).WriteStateAsync(Name, GrainId.Create(Name, $"{key}"), state);

    public static async Task ClearAsync(this Scene silos, int silo, int key) =>
        await silos.ClearAsync(silo, key, await silos.ReadAsync(silo, key));

    public static Task ClearAsync(this Scene silos, int silo, int key, GrainState<Note> state) =>
        StorageOf(silos[silo]).ClearStateAsync(Name, GrainId.Create(Name, $"{key}"), state);

    public static Task<string?[]> WriteAllAsync(this Scene silos, int silo, int count, string text) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(key => silos.WriteAsync(silo, key, text)));

    /// <summary>Checks that there are exactly so many states, all with one text.</summary>
    public static Task AssertHasAsync(this Scene silos, int silo, int count, string text) =>
        silos[silo]
            .Process.CallAsync(async () =>
            {
                var catalog = silos[silo].Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);
                var texts = catalog.ExportAsync(null, default).Select(static record => record.GetState<Note>()!.Text);
                Assert.Equal(Enumerable.Repeat(text, count), await texts.ToListAsync());
            });

    private static IGrainStorage StorageOf(SimSilo silo) =>
        Remote.To(silo, static own => own.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage));
}
