using Google.Protobuf;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Raft.Storage.Unique;
using Orleans.Raft.Wire;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>
/// A silo of a <see cref="SplitModel"/> with unique indexes on carts, whose texts are names between commas. Its
/// background work runs on request, and it can hold a write back on its way to the group.
/// </summary>
internal sealed class UniqueSilo : IWriteInterceptor, IDisposable
{
    private readonly SplitModel _model;
    private readonly ServiceProvider _services;
    private readonly Dictionary<int, GrainState<Cart>> _activations = [];
    private (TaskCompletionSource Reached, Task Released)? _hold;

    public UniqueSilo(SplitModel model, params RaftIndex[] declared)
    {
        _model = model;
        _services = model.NewSilo(
            options => Array.ForEach(declared, options.Indexes.Add),
            services => services.AddSingleton<IWriteInterceptor>(this)
        );
    }

    public static RaftIndex<Cart> ByName { get; } =
        IndexSilo
            .Carts.OnEach("by-name", static cart => cart.Text.Split(',').Select(static one => one == "" ? null : one))
            .Unique()
            .IgnoreCase();

    public IRaftStorageCatalog Catalog => Get<IRaftStorageCatalog>();

    public StoredIndex Index => Get<LocalIndexes>().All[0].Stored;

    public T Get<T>()
        where T : notnull => _services.GetRequiredKeyedService<T>(SplitModel.States);

    /// <summary>Writes through the silo's one activation of a grain.</summary>
    public async Task WriteAsync(int key, string text)
    {
        var state = await ActivateAsync(key);
        state.State = new Cart(text);
        await Get<IGrainStorage>().WriteStateAsync("s", IndexSilo.GrainOf(key), state);
    }

    public async Task ClearAsync(int key) =>
        await Get<IGrainStorage>().ClearStateAsync("s", IndexSilo.GrainOf(key), await ActivateAsync(key));

    public async Task<GrainState<Cart>> ActivateAsync(int key, bool isNew = false)
    {
        if (isNew || !_activations.TryGetValue(key, out var state))
        {
            await Get<IGrainStorage>().ReadStateAsync("s", IndexSilo.GrainOf(key), state = new GrainState<Cart>());
        }

        return _activations[key] = state;
    }

    public Task<RaftDuplicateValueException> RefuseAsync(int key, string text) =>
        Assert.ThrowsAsync<RaftDuplicateValueException>(() => WriteAsync(key, text));

    /// <summary>Begins a write, and holds it once its values are reserved. The result lets it continue.</summary>
    public async Task<Func<Task>> HoldAsync(int key, string text)
    {
        var (reached, released) = (new TaskCompletionSource(), new TaskCompletionSource());
        _hold = (reached, released.Task);
        var write = WriteAsync(key, text);
        await reached.Task;
        return () =>
        {
            released.SetResult();
            return write;
        };
    }

    /// <summary>Builds the indexes in all groups, without making them unique.</summary>
    public async Task BuildAsync()
    {
        foreach (var index in Get<LocalIndexes>().All)
        {
            for (var group = 0; group < _model.Family.Count; group++)
            {
                var builder = new GroupIndexBuilder(Get<IndexGroups>(), Get<LocalIndexes>(), index, _model[group]);
                do
                {
                    await builder.StepAsync(default);
                } while (builder.IsWorking);

                await builder.StepAsync(default);
            }
        }
    }

    /// <summary>Builds the indexes, and makes them unique as far as that is possible.</summary>
    public async Task SettleAsync(bool isDeclaredByAll = true)
    {
        await BuildAsync();
        for (var hasMoved = true; hasMoved; )
        {
            hasMoved = false;
            for (var group = 0; group < _model.Family.Count; group++)
            {
                hasMoved |= await StepAsync(group, isDeclaredByAll);
            }
        }
    }

    public async Task<bool> StepAsync(int group, bool isDeclaredByAll = true)
    {
        var hasMoved = false;
        foreach (var index in Get<LocalIndexes>().All.Where(static one => one.Stored.IsUnique))
        {
            var build = new UniqueBuild(Get<ReservationGroups>(), index, _ => Task.FromResult(isDeclaredByAll));
            hasMoved |= await build.StepAsync(_model[group], default);
        }

        return hasMoved;
    }

    public async Task SweepAsync()
    {
        for (var group = 0; group < _model.Family.Count; group++)
        {
            var sweep = new ReservationSweep(Get<ReservationGroups>(), Index);
            await sweep.StepAsync(UniqueRows.DecodeAnswer(_model[group].Id, _model[group].Query(sweep.Query)), default);
        }
    }

    public async Task<RaftIndexStatus> StatusAsync() => (await Get<IRaftIndexManagement>().ListAsync())[0];

    /// <summary>The reservation of a name; null if it has none.</summary>
    public async Task<Reservation?> FindAsync(string name)
    {
        var value = ByteString.CopyFrom(IndexKey.Encode(ByName.Columns, [name]));
        return (await SendAsync(UniqueRequest.Types.Kind.Find, new() { Value = value })).Found;
    }

    public async Task<ReservationReply> SendAsync(UniqueRequest.Types.Kind kind, Reservation item) =>
        (await Get<ReservationGroups>().SendAsync(kind, Index, [item], default))[0];

    public async ValueTask<ReadOnlyMemory<byte>> ProposeAsync(
        InterceptedWrite write,
        CancellationToken cancellationToken
    )
    {
        if (_hold is var (reached, released))
        {
            _hold = null;
            reached.SetResult();
            await released;
        }

        return await write.ProposeAsync(cancellationToken);
    }

    public void Dispose() => _services.Dispose();
}
