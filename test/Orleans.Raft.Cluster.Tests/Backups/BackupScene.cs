using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>Silos with the provider <c>raft</c> and reminders.</summary>
internal sealed class BackupScene : IAsyncDisposable
{
    public const string Provider = "raft";

    private readonly TemporaryDirectory _data = new();
    private readonly int _count;

    public BackupScene(int silos, int groups, Action<ISiloBuilder, int>? more = null, bool isOnDisk = false)
    {
        _count = silos;
        Silos = new SiloSet(
            silos,
            (orleans, silo) =>
            {
                orleans
                    .AddRaft(raft =>
                    {
                        (raft.InitialSilos, raft.InMemory) = (SiloSet.Names(silos), !isOnDisk);
                        raft.DataDirectory = isOnDisk ? DirectoryOf(silo) : null;
                    })
                    .AddRaftGrainStorage(Provider, (RaftGrainStorageOptions storage) => storage.Groups = groups)
                    .UseRaftReminderService((RaftReminderOptions reminders) => reminders.Groups = silos)
                    .Configure<ReminderOptions>(options => options.MinimumReminderPeriod = TimeSpan.FromSeconds(1));
                more?.Invoke(orleans, silo);
            },
            canRestartFirst: true
        );
    }

    public SiloSet Silos { get; }

    public string DirectoryOf(int silo) => Path.Combine(_data.Path, $"s{silo + 1}");

    public IRaftBackups Backups(int silo) => Silos[silo].GetRequiredService<IRaftBackups>();

    public BackupService Service(int silo) => Silos[silo].GetRequiredService<BackupService>();

    public IGrainStorage Storage(int silo, string provider = Provider) =>
        Silos[silo].GetRequiredKeyedService<IGrainStorage>(provider);

    public async Task StartAsync()
    {
        await Silos.StartAsync([.. Enumerable.Range(0, _count)]);
        await Silos.BecomeWholeAsync(Provider);
    }

    /// <summary>Gives the states with the numbers from 0 on a text.</summary>
    public Task WriteAsync(int silo, int count, string text, string provider = Provider) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (number, _) =>
        {
            var state = await ReadAsync(silo, number, provider);
            state.State = new Cart(text);
            await Storage(silo, provider).WriteStateAsync("cart", GrainOf(number), state);
        });

    public async Task<GrainState<Cart>> ReadAsync(int silo, int number, string provider = Provider)
    {
        var state = new GrainState<Cart>();
        await Storage(silo, provider).ReadStateAsync("cart", GrainOf(number), state);
        return state;
    }

    /// <summary>Checks that a provider has exactly so many states, all with one text.</summary>
    public async Task AssertHasAsync(int silo, int count, string text, string provider = Provider)
    {
        var catalog = Silos[silo].GetRequiredKeyedService<IRaftStorageCatalog>(provider);
        var texts = await catalog
            .ExportAsync(null, default)
            .Select(record => record.GetState<Cart>()!.Text)
            .ToListAsync();
        Assert.Equal((count, count), (texts.Count, texts.Count(found => found == text)));
    }

    /// <summary>Recovers the stopped cluster from some of its directories, with the tool.</summary>
    public async Task RecoverAsync(params int[] survivors)
    {
        string[] arguments =
        [
            "recover",
            "--service",
            Silos.Service,
            .. survivors.SelectMany(silo => (string[])["--from-survivor", DirectoryOf(silo), "--silo", $"s{silo + 1}"]),
        ];
        using var shown = new StringWriter();
        Assert.Equal(1, await CommandLine.RunAsync(arguments, new StringReader("no"), shown, shown));
        var phrase = shown.ToString().Split("To confirm, type: ")[1].Split('\n')[0];
        Assert.True(
            await CommandLine.RunAsync(arguments, new StringReader(phrase), shown, shown) == 0,
            shown.ToString()
        );
    }

    public async ValueTask DisposeAsync()
    {
        await Silos.StopTogetherAsync([.. Silos.Running]);
        await Silos.DisposeAsync();
        _data.Dispose();
    }

    private static GrainId GrainOf(int number) => GrainId.Create("cart", $"{number}");
}

/// <summary>A user's sink: a directory that lets a test act before each file is written, and before one that exists is read.</summary>
internal sealed class WatchedSink(string path) : IRaftBackupSink
{
    private readonly RaftBackupDirectory _directory = new(path);

    public Func<string, string, CancellationToken, Task> BeforeWrite { get; init; } = (_, _, _) => Task.CompletedTask;

    public Func<string, string, CancellationToken, Task> BeforeRead { get; init; } = (_, _, _) => Task.CompletedTask;

    public async Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken)
    {
        await BeforeWrite(backup, file, cancellationToken);
        await _directory.WriteAsync(backup, file, content, cancellationToken);
    }

    public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
    {
        if (await _directory.HasAsync(backup, file, cancellationToken))
        {
            await BeforeRead(backup, file, cancellationToken);
        }

        return await _directory.OpenReadAsync(backup, file, cancellationToken);
    }

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
        _directory.ListAsync(cancellationToken);

    public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
        _directory.DeleteAsync(backup, file, cancellationToken);
}
