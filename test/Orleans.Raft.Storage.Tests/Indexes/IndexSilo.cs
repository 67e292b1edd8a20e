using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A silo of a <see cref="SplitModel"/> that declares some indexes on carts. Its builder runs on request.</summary>
internal sealed class IndexSilo(SplitModel model, params RaftIndex[] declared) : IDisposable
{
    private readonly ServiceProvider _services = model.NewSilo(options => Array.ForEach(declared, options.Indexes.Add));

    public static RaftIndexBuilder<Cart> Carts { get; } = RaftIndex.For<Cart>(GrainType.Create("cart"), "s");

    public static RaftIndex<Cart> ByText { get; } = Carts.On("by-text", static cart => cart.Text);

    public IGrainStorage Storage => Get<IGrainStorage>();

    public IRaftStorageCatalog Catalog => Get<IRaftStorageCatalog>();

    public IRaftIndexManagement Management => Get<IRaftIndexManagement>();

    /// <summary>The first index that it declares.</summary>
    public LocalIndex Index => Get<LocalIndexes>().All[0];

    public static GrainId GrainOf(int key) => GrainId.Create("cart", $"{key:d4}");

    /// <summary>The number of a group's rows that belong to indexes.</summary>
    public static int RowsIn(ModelGroup group) =>
        group.Rows.Count(static row => IndexRowKeys.RowKinds.Any(kind => kind.Tag == row.Key[0]));

    public async Task WriteAsync(int key, string text)
    {
        var state = new GrainState<Cart>();
        await Storage.ReadStateAsync("s", GrainOf(key), state);
        state.State = new Cart(text);
        await Storage.WriteStateAsync("s", GrainOf(key), state);
    }

    /// <summary>Writes states whose order in the index differs from that of their keys.</summary>
    public async Task FillAsync(int count)
    {
        for (var key = 0; key < count; key++)
        {
            await WriteAsync(key, $"text {key * 7 % 10}");
        }
    }

    /// <summary>Works on the indexes of a group until nothing is left, or for some steps.</summary>
    public async Task BuildAsync(int group, int steps = int.MaxValue)
    {
        foreach (var index in Get<LocalIndexes>().All)
        {
            var builder = new GroupIndexBuilder(Get<IndexGroups>(), Get<LocalIndexes>(), index, model[group]);
            await WorkAsync(builder, steps);
        }
    }

    /// <summary>A builder of the first index that keeps its pauses. The result gives it one turn.</summary>
    public Func<Task> KeepBuilder(int group)
    {
        var builder = new GroupIndexBuilder(Get<IndexGroups>(), Get<LocalIndexes>(), Index, model[group]);
        return async () =>
        {
            var duty = await builder.LookAsync(
                read => IndexGroups.ReadAsync(model[group], read, default),
                isLeader: true
            );
            await WorkAsync(builder, duty is IndexBuilderRole.Own ? int.MaxValue : 0);
        };
    }

    public async Task BuildAsync()
    {
        for (var group = 0; group < model.Family.Count; group++)
        {
            await BuildAsync(group);
        }
    }

    /// <summary>Texts, keys and ETags, as <see cref="ByText"/> must have them.</summary>
    public async Task<List<string>> ListAsync() =>
        await Catalog
            .ReadAllAsync(RaftReadOptions.Linearizable, default)
            .Select(static one => $"{one.GetState<Cart>()!.Text} {one.GrainId.Key} {one.ETag}")
            .Order(StringComparer.Ordinal)
            .ToListAsync();

    /// <summary>The same from the pages of a query.</summary>
    public async Task<List<string>> QueryAsync(RaftIndex<Cart>? index = null, int size = 37)
    {
        var (found, token) = (new List<string>(), default(string));
        do
        {
            var page = await Catalog.Query(index ?? ByText).ToPageAsync(size, token);
            found.AddRange(page.Items.Select(static one => $"{one.State.Text} {one.GrainId.Key} {one.ETag}"));
            token = page.NextToken;
        } while (token is not null);

        return found;
    }

    public void Dispose() => _services.Dispose();

    public T Get<T>()
        where T : notnull => _services.GetRequiredKeyedService<T>(SplitModel.States);

    private static async Task WorkAsync(GroupIndexBuilder builder, int steps)
    {
        for (var step = 0; step < steps && (step == 0 || builder.IsWorking); step++)
        {
            await builder.StepAsync(default);
        }
    }
}
