using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Orleans.EventSourcing.LogStorage;
using Orleans.EventSourcing.StateStorage;
using Orleans.Serialization;
using Orleans.Transactions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>A way to a state beside its grain.</summary>
/// <param name="Name">For the report.</param>
/// <param name="RunAsync">Returns the total that it has read, or that it has left. It is repeated after a failure.</param>
internal sealed record Way(string Name, Func<Cell, GrainId, Task<long>> RunAsync)
{
    public bool OnlyReads { get; init; }

    /// <summary>A way that changes the grains of others too has a later round, which begins when those are checked.</summary>
    public int Round { get; init; }

    /// <summary>Whether it starts the silos anew.</summary>
    public bool ReplacesCluster { get; init; }

    /// <summary>Whether each run takes seconds of processor time, so that it gets fewer classes.</summary>
    public bool IsCostly { get; init; }

    public Func<CellClass, bool> Suits { get; init; } = static _ => true;
}

/// <summary>The table of <see cref="WayTests"/>. A feature that reads or changes states adds its row.</summary>
internal sealed class Ways(SiloRig rig) : IDisposable
{
    private const long Given = 7777;

    private readonly HttpClient _http = new()
    {
        DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Bearer", SiloRig.AdminToken) },
    };
    private readonly WayFolder _folder = new(rig.Settings[WaySilo.Setting]);
    private readonly ConcurrentDictionary<GrainId, long> _copy = new();
    private string? _cursor;
    private Lazy<Task>? _pulled;
    private Lazy<Task<Dictionary<GrainId, long>>>? _restored;
    private int _requests;

    public Way[] All =>
        field ??= [
            new("list", (_, grain) => Silo.ListAsync(grain, exports: false)) { OnlyReads = true },
            new("export", (_, grain) => Silo.ListAsync(grain, exports: true)) { OnlyReads = true },
            new("feed", ReadCopyAsync) { OnlyReads = true },
            new("change feed", HearAsync) { OnlyReads = true },
            new("query", (_, grain) => Silo.QueryAsync(grain))
            {
                OnlyReads = true,
                Suits = static type => type.Kind is not "Log",
            },
            new("state get", async (cell, grain) => TotalIn(cell, await GetAsync(cell, grain))) { OnlyReads = true },
            new("import", ImportAsync),
            new("export and import", ExportAndImportAsync),
            // No class shows the type of a state from the factory, so nothing can check the JSON.
            new("state put", PutAsync) { Suits = static type => type.Kind is not "Made" },
            new("state clear", ClearAsync),
            new("state restore", RestoreAsync),
            new("erase", EraseAsync) { IsCostly = true },
            new("backup and restore", async (_, grain) => (await _restored!.Value)[grain]) { Round = 1 },
            new("restore of the cluster", async (_, grain) => (await _restored!.Value)[grain])
            {
                Round = 2,
                ReplacesCluster = true,
            },
        ];

    public IWayGrain Silo => rig.Client.GetGrain<IWayGrain>(0);

    /// <summary>Repeats a call while the cluster recovers.</summary>
    public static async Task<T> InsistAsync<T>(Func<Task<T>> call)
    {
        T result = default!;
        Exception? failure = null;
        var hasSucceeded = await Until.PollAsync(
            async () => (failure = await Record.ExceptionAsync(async () => result = await call())) is null,
            Until.Limit,
            TimeSpan.FromMilliseconds(250)
        );
        return hasSucceeded ? result : throw new TimeoutException("A call has kept failing.", failure);
    }

    public static Task InsistAsync(Func<Task> call) =>
        InsistAsync(async () =>
        {
            await call();
            return true;
        });

    /// <summary>Waits until the silos serve, and connects the client.</summary>
    public static async Task ConnectAsync(SiloRig rig)
    {
        await Task.WhenAll(rig.Running.Select(static silo => silo.ExpectAsync("describe any", ";")));
        await rig.ConnectAsync();
    }

    /// <summary>Prepares what the cells of one round share.</summary>
    public void Begin(Cell[] cells, Task splitting)
    {
        _pulled = new(() => InsistAsync(PullAsync));
        _restored = new(() => BackUpAndRestoreAsync(cells, splitting));
    }

    public async Task<(long Own, long? Twin)> AnswersOfAsync(Cell cell)
    {
        var own = InsistAsync(() => cell.Way.RunAsync(cell, cell.Grain));
        var readsTwin = cell is { Way.OnlyReads: true, Class.IsTransactional: true };
        long? twin = readsTwin ? await InsistAsync(() => cell.Way.RunAsync(cell, cell.Twin)) : null;
        return (await own, twin);
    }

    public Task<long> AskGrainAsync(GrainId grain) =>
        InsistAsync(() => rig.Client.GetGrain<ICellGrain>(grain).GetAsync());

    public async Task AddAsync(Cell cell)
    {
        await InsistAsync(() => rig.Client.GetGrain<ICellGrain>(cell.Grain).AddAsync(cell.Twin));
        cell.Acknowledged++;
    }

    /// <summary>Lets the feed's consumer catch up.</summary>
    public async Task PullAsync()
    {
        (var totals, _cursor) = await Silo.PullAsync(_cursor);
        foreach (var (grain, total) in totals)
        {
            _copy[grain] = total;
        }
    }

    /// <summary>Takes the declared move from its start to its finish.</summary>
    public async Task MoveAsync()
    {
        await InsistAsync(() => RunJobAsync("moves/start"));
        await InsistAsync(() => RunJobAsync("moves/finish?confirmation=finish&allowUnlisted=true"));
    }

    public void Dispose() => _http.Dispose();

    // As a person names a state, by the key that the program uses.
    private static string ArgumentsOf(Cell cell, GrainId grain)
    {
        var key = cell.Class.Key switch
        {
            "Text" => $"{grain.Key}",
            "Guid" => $"{grain.GetGuidKey()}",
            _ => $"{grain.GetIntegerKey(out var extension)}{(extension is null ? "" : $"+{extension}")}",
        };
        return $"type={Uri.EscapeDataString($"{grain.Type}")}&programKey={Uri.EscapeDataString(key)}";
    }

    private static string ETagIn(JsonNode state) => $"etag={Uri.EscapeDataString($"{state["state"]!["etag"]}")}";

    private static byte[] PayloadIn(JsonNode state) => Convert.FromBase64String($"{state["payload"]}");

    private async Task<long> ReadCopyAsync(Cell cell, GrainId grain)
    {
        await _pulled!.Value;
        return _copy.GetValueOrDefault(grain);
    }

    // What was acknowledged arrives without a call of the grain. Only the grain knows whether more will follow.
    private async Task<long> HearAsync(Cell cell, GrainId grain)
    {
        await Until.TrueAsync(() => Heard() >= cell.Acknowledged);
        var total = await AskGrainAsync(grain);
        await Until.TrueAsync(() => Heard() >= total);
        return Heard();

        long Heard()
        {
            var path = _folder.HeardOf(grain);
            if (!File.Exists(path))
            {
                return 0;
            }

            using var file = new StreamReader(
                new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite)
            );
            var lines = file.ReadToEnd().Split('\n')[..^1];
            return lines.Select(static line => long.Parse(line, CultureInfo.InvariantCulture)).DefaultIfEmpty().Max();
        }
    }

    private async Task<long> ImportAsync(Cell cell, GrainId grain)
    {
        await Silo.ImportAsync(grain, Given);
        return Given;
    }

    private async Task<long> ExportAndImportAsync(Cell cell, GrainId grain)
    {
        var exported = (await SendAsync($"states/export?{ArgumentsOf(cell, grain)}"))["states"]!.AsArray().Single()!;
        var total = await AskGrainAsync(grain);
        await AddAsync(cell);
        var line = new JsonObject();
        foreach (var field in (string[])["provider", "type", "key", "programKey", "name"])
        {
            line[field] = exported["state"]![field]?.DeepClone();
        }

        foreach (var field in (string[])["value", "payload", "serializerId"])
        {
            line[field] = exported[field]?.DeepClone();
        }

        var answer = await SendAsync("states/import?mode=replace", Encoding.UTF8.GetBytes(line.ToJsonString()));
        Assert.True((int)answer["written"]! == 1, $"{answer}");
        return total;
    }

    private async Task<long> PutAsync(Cell cell, GrainId grain)
    {
        var json = cell.Class.Kind is "Log" ? $$"""[{"Total":{{Given}}}]""" : $$"""{"Total":{{Given}}}""";
        var etag = ETagIn(await GetAsync(cell, grain));
        await SendAsync($"state/put?{ArgumentsOf(cell, grain)}&{etag}", Encoding.UTF8.GetBytes(json));
        return Given;
    }

    private async Task<long> ClearAsync(Cell cell, GrainId grain)
    {
        // An attempt that has failed may have cleared it.
        if ((await SendAsync($"states?{ArgumentsOf(cell, grain)}"))["states"]!.AsArray().Count > 0)
        {
            await SendAsync($"state/clear?{ArgumentsOf(cell, grain)}&{ETagIn(await GetAsync(cell, grain))}", []);
        }

        return 0;
    }

    private async Task<long> RestoreAsync(Cell cell, GrainId grain)
    {
        var saved = await GetAsync(cell, grain);
        await AddAsync(cell);
        var id = Uri.EscapeDataString($"{saved["state"]!["id"]}");
        var etag = ETagIn(await GetAsync(cell, grain));
        await SendAsync($"state/restore?id={id}&serializerId={saved["serializerId"]}&{etag}", PayloadIn(saved));
        return TotalIn(cell, saved);
    }

    private async Task<long> EraseAsync(Cell cell, GrainId grain)
    {
        await Silo.EraseAsync(grain);
        return 0;
    }

    private async Task<Dictionary<GrainId, long>> BackUpAndRestoreAsync(Cell[] cells, Task splitting)
    {
        var isOfCluster = cells[0].Way.ReplacesCluster;
        var name = $"{Guid.NewGuid()}";
        await InsistAsync(() => isOfCluster ? RunJobAsync($"backups?name={name}") : Silo.BackUpAsync());
        var totals = await Task.WhenAll(cells.Select(cell => AskGrainAsync(cell.Grain)));
        await Task.WhenAll(cells.Select(AddAsync));
        await (isOfCluster ? RestoreClusterAsync(name, splitting) : InsistAsync(() => Silo.RestoreAsync()));
        return cells.Zip(totals).ToDictionary(static one => one.First.Grain, static one => one.Second);
    }

    private async Task RestoreClusterAsync(string backup, Task splitting)
    {
        await splitting;
        await rig.DisconnectAsync();
        await rig.KillAsync(1, 2, 3);
        rig.Wipe([1, 2, 3]);
        rig.Settings["Orleans:Raft:Backup:WaitForRestore"] = "true";
        rig.Launch(1, 2, 3);
        await InsistAsync(() => RunJobAsync($"backups/{backup}/restore"));
        await ConnectAsync(rig);
    }

    private async Task RunJobAsync(string path)
    {
        var id = (await SendAsync(path, []))["id"];
        var job = await Until.AsyncTrue(
            () => InsistAsync(() => SendAsync($"jobs/{id}")),
            static now => $"{now["state"]}" != "running"
        );
        Assert.True($"{job["state"]}" == "succeeded", $"{job}");
    }

    private Task<JsonNode> GetAsync(Cell cell, GrainId grain) => SendAsync($"state?{ArgumentsOf(cell, grain)}");

    private long TotalIn(Cell cell, JsonNode state)
    {
        var (serializer, payload) = (rig.Client.ServiceProvider.GetRequiredService<Serializer>(), PayloadIn(state));
        var amount = cell.Class switch
        {
            { IsTransactional: true } => serializer
                .Deserialize<TransactionalStateRecord<Amount>>(payload)!
                .CommittedState,
            { Kind: "View" } => serializer.Deserialize<GrainStateWithMetaData<Amount>>(payload)!.State,
            { Kind: "Log" } => serializer.Deserialize<LogStateWithMetaData<Amount>>(payload)!.Log[^1],
            _ => serializer.Deserialize<Amount>(payload)!,
        };
        return amount.Total;
    }

    // The silos answer in turn. A request with a body is a POST.
    private async Task<JsonNode> SendAsync(string path, byte[]? body = null)
    {
        var silo = rig[1 + (Interlocked.Increment(ref _requests) % 3)];
        using var request = new HttpRequestMessage(
            body is null ? HttpMethod.Get : HttpMethod.Post,
            $"{silo.AdminUrl}/api/v1/{path}"
        );
        request.Content = body is null ? null : new ByteArrayContent(body);
        using var response = await _http.SendAsync(request);
        var text = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, $"{path}: {response.StatusCode} {text}");
        return JsonNode.Parse(text)!;
    }
}
