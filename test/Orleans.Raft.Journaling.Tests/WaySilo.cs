using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Concurrency;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>One kind of state with one kind of key.</summary>
internal sealed record CellClass(string Kind, string Key)
{
    public static readonly string[] Kinds = ["Persistent", "Made", "Generic", "Transactional", "View", "Log", "Large"];
    public static readonly string[] Keys = ["Text", "Integer", "Guid", "Compound"];

    public static CellClass[] All { get; } = [.. from kind in Kinds from key in Keys select new CellClass(kind, key)];

    public Type Class =>
        Kind is "Generic"
            ? Type.GetType($"{typeof(Amount).Namespace}.{Kind}{Key}Cell`1")!.MakeGenericType(typeof(int))
            : Type.GetType($"{typeof(Amount).Namespace}.{Kind}{Key}Cell")!;

    public GrainType GrainType =>
        GrainType.Create($"{Kind}{Key}Cell".ToLowerInvariant() + (Kind is "Generic" ? "`1[[int]]" : ""));

    public string StateName => Kind is "View" or "Log" ? Class.FullName! : "state";

    public bool IsTransactional => Kind is "Generic" or "Transactional";

    /// <summary>Null for a log, which stores no state.</summary>
    public RaftIndex<Amount>? Index =>
        field ??= Kind switch
        {
            "Log" => null,
            "Made" => On(RaftIndex.For<Amount>(GrainType, StateName)),
            _ => On(
                (RaftIndexBuilder<Amount>)
                    typeof(RaftIndex)
                        .GetMethod(nameof(RaftIndex.For), 2, [typeof(string)])!
                        .MakeGenericMethod(Class, typeof(Amount))
                        .Invoke(null, [StateName])!
            ),
        };

    public static CellClass? Of(GrainId grain) => Array.Find(All, one => one.GrainType == grain.Type);

    public long TotalOf(RaftStateRecord record) =>
        Kind is "Log" ? record.GetState<List<Amount>>()![^1].Total : record.GetState<Amount>()!.Total;

    public long TotalOf(RaftStateChange change) =>
        (Kind is "Log" ? change.GetState<List<Amount>>()?[^1].Total : change.GetState<Amount>()?.Total) ?? 0;

    private RaftIndex<Amount> On(RaftIndexBuilder<Amount> state) =>
        state.On($"{Kind}-{Key}", static amount => amount.Total);
}

/// <summary>The silos of <see cref="WayTests"/>.</summary>
internal static class WaySilo
{
    /// <summary>Has the folder that the silos share with the test.</summary>
    public const string Setting = "Ways";

    /// <summary>Has the grain types in use, since each index has work of its own.</summary>
    public const string ClassesSetting = "WayClasses";

    /// <summary>"out" or "in" declares that move, and any other value only leaves out what a move refuses.</summary>
    public const string MoveSetting = "WayMove";

    public const string Provider = "Default";
    public const int Groups = 3;

    private const string OtherStorage = "files";

    public static void AddTo(HostApplicationBuilder builder)
    {
        var folder = new WayFolder(builder.Configuration[Setting]!);
        builder.Services.AddSingleton(folder);
        builder.Services.AddKeyedSingleton<IGrainStorage>(OtherStorage, (services, _) =>
            new FolderStorage(folder.Moved, services.GetRequiredService<Serializer>())
        );
        var types = builder.Configuration[ClassesSetting]!.Split(' ');
        var used = CellClass.All.Where(one => types.Contains($"{one.GrainType}"));
        builder.UseOrleans(silo =>
            silo.AddRaftGrainStorage(Provider, options =>
                {
                    options.Groups = Groups;
                    if (builder.Configuration[MoveSetting] is { } direction)
                    {
                        DeclareMove(options, direction, folder);
                        return;
                    }

                    options.ChangeFeedProvider = "events";
                    options.ChangeFeedStream = static (_, _) => StreamId.Create("cells", "all");
                    foreach (var index in used.Select(static one => one.Index).OfType<RaftIndex>())
                    {
                        options.Indexes.Add(index);
                    }
                })
                .AddRaftGrainStorage("PubSubStore", static options => options.Groups = 2)
                .AddRaftStreams("events", static options => options.Groups = 2)
                .UseRaftReminderService(static (RaftReminderOptions options) => options.Groups = 2)
                .UseTransactions()
                .AddStateStorageBasedLogConsistencyProvider()
                .AddLogStorageBasedLogConsistencyProvider()
                .AddRaftAdmin()
        );
    }

    private static void DeclareMove(RaftGrainStorageOptions options, string direction, WayFolder folder)
    {
        if (direction is not ("out" or "in"))
        {
            return;
        }

        var move = direction is "out" ? options.MoveTo(OtherStorage, List) : options.MoveFrom(OtherStorage, List);
        foreach (var made in CellClass.All.Where(static one => one.Kind is "Made"))
        {
            move.WithState<Amount>($"{made.GrainType}", made.StateName);
        }

        IAsyncEnumerable<RaftStateId> List(RaftMoveContext context, CancellationToken token) =>
            FolderStorage.List(folder.Moved).ToAsyncEnumerable();
    }
}

public sealed record WayFolder(string Path)
{
    public string Moved => Directory.CreateDirectory(System.IO.Path.Combine(Path, "moved")).FullName;

    public string Backup => System.IO.Path.Combine(Path, "provider-backup");

    /// <summary>The file with a line for each total that the change feed has published for a grain.</summary>
    public string HeardOf(GrainId grain) => System.IO.Path.Combine(Path, Uri.EscapeDataString($"{grain}"));
}

/// <summary>Does what only code in a silo can do. A state that it does not find has the total 0.</summary>
public interface IWayGrain : IGrainWithIntegerKey
{
    [ResponseTimeout("00:01:30")]
    Task<long> ListAsync(GrainId grain, bool exports);

    [ResponseTimeout("00:01:30")]
    Task<(Dictionary<GrainId, long> Totals, string Cursor)> PullAsync(string? cursor);

    [ResponseTimeout("00:01:30")]
    Task<long> QueryAsync(GrainId grain);

    [ResponseTimeout("00:01:30")]
    Task ImportAsync(GrainId grain, long total);

    [ResponseTimeout("00:01:30")]
    Task EraseAsync(GrainId grain);

    [ResponseTimeout("00:01:30")]
    Task BackUpAsync();

    [ResponseTimeout("00:01:30")]
    Task RestoreAsync();

    [ResponseTimeout("00:01:30")]
    Task SplitAsync(int group);
}

[Reentrant]
public sealed class WayGrain(WayFolder folder, [FromKeyedServices(WaySilo.Provider)] IRaftStorageCatalog catalog)
    : Grain,
        IWayGrain
{
    private static readonly CancellationToken None = CancellationToken.None;

    public async Task<long> ListAsync(GrainId grain, bool exports)
    {
        var records = exports
            ? catalog.ExportAsync(grain.Type, $"{grain.Key}", None)
            : catalog.ReadAllAsync(grain.Type, $"{grain.Key}", RaftReadOptions.Linearizable, None);
        var record = await records.SingleOrDefaultAsync(one => one.GrainId == grain);
        return record is null ? 0 : CellClass.Of(grain)!.TotalOf(record);
    }

    public async Task<(Dictionary<GrainId, long> Totals, string Cursor)> PullAsync(string? cursor)
    {
        var totals = new Dictionary<GrainId, long>();
        RaftChangePage page;
        do
        {
            page = await catalog.ChangesAsync(cursor, None);
            foreach (var (grain, _, record) in page.Changes)
            {
                totals[grain] = record is null ? 0 : CellClass.Of(grain)!.TotalOf(record);
            }

            cursor = page.Cursor;
        } while (page.HasMore);
        return (totals, cursor);
    }

    public async Task<long> QueryAsync(GrainId grain)
    {
        var page = await catalog.Query(CellClass.Of(grain)!.Index!).ToPageAsync(1000);
        return page.Items.SingleOrDefault(one => one.GrainId == grain)?.State.Total ?? 0;
    }

    public Task ImportAsync(GrainId grain, long total)
    {
        var (type, amount) = (CellClass.Of(grain)!, new Amount { Total = total });
        var options = new RaftImportOptions { Mode = RaftImportMode.Replace };
        return type.Kind is "Log"
            ? catalog.ImportAsync(
                type.StateName,
                AsyncEnumerable.Repeat((grain, new List<Amount> { amount }), 1),
                options
            )
            : catalog.ImportAsync(type.StateName, AsyncEnumerable.Repeat((grain, amount), 1), options);
    }

    public Task EraseAsync(GrainId grain) =>
        ServiceProvider.GetRequiredService<IRaftErasures>().EraseAsync(RaftErasure.OfGrain(grain));

    public async Task BackUpAsync()
    {
        await using var file = File.Create(folder.Backup);
        await catalog.BackupAsync(file);
    }

    public async Task RestoreAsync()
    {
        await using var file = File.OpenRead(folder.Backup);
        await catalog.RestoreAsync(file, RaftImportMode.Replace);
    }

    public Task SplitAsync(int group) =>
        GrainFactory.GetGrain<IRaftManagementGrain>(0).SplitGroupAsync(WaySilo.Provider, group);
}

[ImplicitStreamSubscription("cells")]
public sealed class CellFeedGrain(WayFolder folder) : Grain, IGrainWithStringKey, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory
            .Create<RaftStateChange>()
            .ResumeAsync(
                (change, _) =>
                    File.AppendAllTextAsync(
                        folder.HeardOf(change.GrainId),
                        $"{CellClass.Of(change.GrainId)!.TotalOf(change)}\n"
                    )
            );
}
