using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup.Sinks;

/// <summary>Starts one server for all tests of a class, when the first of them needs it.</summary>
public sealed class SharedServer : IAsyncLifetime
{
    private StoreServer? _server;

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _server?.DisposeAsync().AsTask() ?? Task.CompletedTask;

    internal async Task<StoreServer> GetAsync(Func<Task<StoreServer>> start) => _server ??= await start();
}

/// <summary>What a sink in an object store does about the store's and the network's failures.</summary>
[Trait("Suite", "Slow")]
public abstract class ObjectStoreContract(SharedServer shared)
    : SinkContract,
        IClassFixture<SharedServer>,
        IAsyncLifetime
{
    private FaultyProxy? _proxy;

    /// <summary>The test's own folder, with characters that a URL must escape.</summary>
    protected string Prefix { get; } = $"{Guid.NewGuid():N}/Läden +50%";

    private protected static StoreLimits Quick { get; } =
        new() { Pauses = new(TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(1)) };

    private protected FaultyProxy Proxy => _proxy!;

    private protected StoreServer Server { get; private set; } = null!;

    /// <summary>The error code with which the store throttles.</summary>
    protected abstract string BusyCode { get; }

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _proxy?.DisposeAsync().AsTask() ?? Task.CompletedTask;

    [SkippableFact]
    public async Task Two_clusters_in_one_place_name_each_other_are_not_guessed_between_and_find_damage()
    {
        var sink = await OpenAsync();
        await using LocalSilos one = new(1),
            other = new(1);
        var backups = await Task.WhenAll(BackUpAsync(one), BackUpAsync(other));
        string[] ids = [.. backups.Select(static backup => Lineage.Show(backup.Cluster))];
        await Task.WhenAll(
            UntilReportedAsync(one, $"The cluster {ids[1]} of"),
            UntilReportedAsync(other, $"The cluster {ids[0]} of")
        );

        var doubt = await Assert.ThrowsAsync<RaftException>(() => sink.FindBackupAsync(new()));
        Assert.All(ids, id => Assert.Contains(id, doubt.Message, StringComparison.Ordinal));
        Assert.Equal(backups[0].Name, (await sink.FindBackupAsync(new() { Cluster = ids[0] }))!.Name);

        await sink.DeleteAsync(backups[0].Name, backups[0].Parts[0].File, default);
        await UntilReportedAsync(one, $"{backups[0].Parts[0].File} is missing");

        async Task<RaftBackup> BackUpAsync(LocalSilos silos)
        {
            await silos.StartAsync([0], (orleans, _) =>
                orleans
                    .AddRaft(static raft => (raft.InitialSilos, raft.InMemory) = ([LocalSilos.NameOf(0)], true))
                    .AddRaftGrainStorage("shop", static (RaftGrainStorageOptions storage) => storage.Groups = 1)
                    .ConfigureRaftBackups(static options => options.VerifyInterval = TimeSpan.FromSeconds(2))
                    .Services.AddSingleton(sink)
            );
            var storage = silos[0].GetRequiredKeyedService<IGrainStorage>("shop");
            await storage.WriteStateAsync("state", GrainId.Create("cart", "a"), new GrainState<string>("tea"));
            return await silos[0].GetRequiredService<IRaftBackups>().CreateAsync();
        }

        static Task UntilReportedAsync(LocalSilos silos, string text)
        {
            var service = silos[0].GetRequiredService<BackupService>();
            return Until.TrueAsync(
                () => service.Find().Any(finding => finding.Message.Contains(text, StringComparison.Ordinal)),
                () => $"'{text}' is not reported: {service.Silo.MetadataStore.Known.Encode()}"
            );
        }
    }

    [SkippableFact]
    public async Task A_listing_takes_all_pages_and_gets_only_the_names_of_its_own_backups()
    {
        var sink = await OpenFaultyAsync(Quick with { PageSize = 3 });
        string[] names = [.. Enumerable.Range(0, 7).Select(number => $"b{number}")];
        await Task.WhenAll(names.SelectMany(name => "xyz".Select(file => WriteAsync(sink, 1, name, $"{file}"))));
        await WriteAsync(new ObjectSink(Connect(Server.Endpoint), $"{Prefix}2"), 1);
        Assert.Equal(21, Proxy.Requests.Count);

        Proxy.Requests.Clear();
        Proxy.Plan(_ => Proxy.Requests.Count > 1, Fault.Throttle);
        Assert.Equal(names, (await sink.ListAsync(default)).Order());
        Assert.InRange(Proxy.Requests.Count, 4, 5);
    }

    [SkippableTheory]
    [InlineData(Fault.Throttle, 700)]
    [InlineData(Fault.Throttle, Part + 700)]
    [InlineData(Fault.CutRequest, 700)]
    [InlineData(Fault.CutRequest, Part + 700)]
    [InlineData(Fault.LoseAnswer, 700)]
    [InlineData(Fault.LoseAnswer, Part + 700)]
    public async Task A_file_arrives_although_the_first_attempt_of_each_request_fails(Fault fault, int length)
    {
        var sink = await OpenFaultyAsync(Quick);
        var seen = new HashSet<string>();
        Proxy.Otherwise = request =>
        {
            lock (seen)
            {
                return seen.Add(request.Split('\r')[0]) ? fault : Fault.None;
            }
        };
        await WriteAsync(sink, length);
        await AssertHasAsync(sink, length);
        await sink.DeleteAsync(Name, File, default);
        await AssertIsEmptyAsync(sink);
    }

    [SkippableFact]
    public async Task A_store_that_keeps_throttling_fails_the_upload_whose_parts_are_then_removed()
    {
        var sink = await OpenFaultyAsync(Quick);
        Proxy.Plan(IsPut, [Fault.None, .. Enumerable.Repeat(Fault.Throttle, StoreLimits.Attempts)]);
        var failure = await Assert.ThrowsAsync<IOException>(() => WriteAsync(sink, Part + 700));
        Assert.Matches($"in 5 attempts, .*503 {BusyCode}.* Try again later", failure.Message);
        await AssertIsEmptyAsync(sink);
    }

    [SkippableFact]
    public async Task The_upload_of_a_killed_process_is_no_file_and_a_deletion_removes_its_parts()
    {
        var sink = await OpenAsync();
        var (store, key) = (Connect(Server.Endpoint), $"{Prefix}/{Name}/{File}");
        var writer = $"{Guid.NewGuid():N}";
        var upload = new StoreUpload(key, writer, await store.BeginUploadAsync(key, writer, default));
        await store.PutPartAsync(upload, 1, new MemoryStream(new byte[700]), default);
        Assert.Null(await sink.OpenReadAsync(Name, File, default));
        Assert.Empty(await sink.ListAsync(default));
        Assert.True(await HasPartsAsync());

        await sink.DeleteAsync(Name, File, default);
        await AssertIsEmptyAsync(sink);
    }

    [SkippableFact]
    public async Task An_upload_spares_the_file_that_another_writer_has_created_meanwhile()
    {
        var sink = await OpenAsync();

        // In parts too, because Azurite, unlike Azure, rejects a single request if the blob has uncommitted blocks.
        var rival = new Lazy<Task>(() => WriteAsync(sink, Part + 1));
        var failure = await Assert.ThrowsAsync<IOException>(() =>
            sink.WriteAsync(Name, File, new Source(2 * Part + 1, () => rival.Value), default)
        );
        Assert.Contains("exists already", failure.Message, StringComparison.Ordinal);
        await AssertHasAsync(sink, Part + 1);
    }

    [SkippableFact]
    public async Task A_download_resumes_where_it_broke_off_however_often_that_happens()
    {
        var sink = await OpenFaultyAsync(Quick);
        await WriteAsync(sink, Part - 1);
        Proxy.Requests.Clear();
        Proxy.Otherwise = _ => Fault.CutAnswer;
        await AssertHasAsync(sink, Part - 1);
        Assert.InRange(Proxy.Requests.Count, 9, 40);
        Assert.All(Proxy.Requests.Skip(1), request =>
            Assert.Matches("(?is)(?=.*range: bytes=)(?=.*if-match: )", request)
        );
    }

    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_download_does_not_resume_in_a_file_that_was_deleted_or_replaced(bool isReplaced)
    {
        var sink = await OpenFaultyAsync(Quick);
        await WriteAsync(sink, 2_000_000);
        Proxy.Plan(_ => true, Fault.CutAnswer);
        await using var stream = (await sink.OpenReadAsync(Name, File, default))!;
        await sink.DeleteAsync(Name, File, default);
        await (
            isReplaced
                ? sink.WriteAsync(Name, File, new MemoryStream(new byte[2_000_000]), default)
                : Task.CompletedTask
        );
        var failure = await Assert.ThrowsAsync<IOException>(() => stream.CopyToAsync(Stream.Null));
        Assert.Contains("deleted or replaced", failure.Message, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task A_request_or_a_download_that_goes_silent_is_repeated()
    {
        var sink = await OpenFaultyAsync(Quick with { Silence = TimeSpan.FromSeconds(1) });
        Proxy.Plan(IsPut, Fault.Silence);
        await WriteAsync(sink, 2_000_000);
        Proxy.Plan(_ => true, Fault.StallAnswer);
        await AssertHasAsync(sink, 2_000_000);
        Assert.True(Proxy.HasCausedAll);
    }

    [SkippableFact]
    public async Task Every_call_to_a_silent_store_ends()
    {
        var sink = await OpenFaultyAsync(Quick with { Silence = TimeSpan.FromMilliseconds(50) });
        Proxy.Otherwise = _ => Fault.Silence;
        await AssertAllCallsFailAsync(sink, "has not answered");

        // Long before its own limit, if the caller cancels it.
        using var stop = new CancellationTokenSource();
        Proxy.Otherwise = _ =>
        {
            stop.Cancel();
            return Fault.Silence;
        };
        var waiting = new ObjectSink(Connect(Proxy.Endpoint), Prefix, Quick with { Silence = TimeSpan.FromDays(1) });
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            waiting.ListAsync(stop.Token).WaitAsync(Until.Limit)
        );
    }

    [SkippableFact]
    public async Task A_missing_place_denied_access_and_a_closed_port_are_errors_with_a_remedy()
    {
        await OpenAsync();
        await AssertAllCallsFailAsync(new ObjectSink(Connect(Server.Endpoint, "missing"), Prefix), "Create the ");
        await AssertAllCallsFailAsync(
            new ObjectSink(Connect(Server.Endpoint, key: "d3Jvbmc="), Prefix),
            "Access is denied"
        );
        var closed = Connect($"http://127.0.0.1:{LoopbackPorts.Take(1)[0]}");
        await AssertAllCallsFailAsync(new ObjectSink(closed, Prefix, Quick), "Check the store's address");
    }

    /// <summary>Starts the server, with a bucket or container <c>backups</c>.</summary>
    private protected abstract Task<StoreServer> StartAsync();

    /// <summary>The public sink, with a client that has the SDK's defaults.</summary>
    protected abstract IRaftBackupSink CreateSink();

    /// <summary>A client that repeats no request by itself.</summary>
    private protected abstract IObjectStore Connect(string endpoint, string place = "backups", string? key = null);

    /// <summary>Whether the store has an unfinished upload of the test's file.</summary>
    protected abstract Task<bool> HasPartsAsync();

    protected override async Task<IRaftBackupSink> OpenAsync()
    {
        Server = await shared.GetAsync(StartAsync);
        return CreateSink();
    }

    protected override async Task AssertIsEmptyAsync(IRaftBackupSink sink)
    {
        await base.AssertIsEmptyAsync(sink);
        Assert.False(await HasPartsAsync(), "An upload has left parts.");
    }

    private protected async Task<IRaftBackupSink> OpenFaultyAsync(StoreLimits limits)
    {
        await OpenAsync();
        _proxy = new FaultyProxy(Server.Port, BusyCode);
        return new ObjectSink(Connect(Proxy.Endpoint), Prefix, limits);
    }

    protected static async Task AssertAllCallsFailAsync(IRaftBackupSink sink, string text, string secret = "d3Jvbmc")
    {
        Func<Task>[] calls =
        [
            () => sink.ListBackupsAsync(),
            () => sink.VerifyAsync(Name),
            () => sink.DeleteAsync(Name, File, default),
            () => WriteAsync(sink, 700),
            () => WriteAsync(sink, Part + 1),
        ];
        foreach (var call in calls)
        {
            var failure = await Assert.ThrowsAsync<IOException>(() => call().WaitAsync(Until.Limit));
            Assert.Contains($"{sink}", failure.Message, StringComparison.Ordinal);
            Assert.True(failure.Message.Contains(text, StringComparison.Ordinal), failure.Message);
            Assert.DoesNotContain(secret, $"{failure}", StringComparison.Ordinal);
        }
    }

    private static bool IsPut(string request) => request.StartsWith("PUT ", StringComparison.Ordinal);
}
