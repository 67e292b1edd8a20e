using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>One object store, and clusters that all have the settings for it.</summary>
internal sealed class BackupPlace(World world) : IDisposable
{
    public const string Part = "1-states.bak";

    private readonly List<Scene> _clusters = [];

    public SimSink Sink { get; } = new(world);

    /// <summary>
    /// Changes the options of the silos that start from now on. By default they take an increment every 4 s.
    /// </summary>
    public Action<RaftBackupOptions>? Configure { get; set; }

    /// <summary>Registers more on the silos that start from now on.</summary>
    public Action<ISiloBuilder>? ConfigureSilo { get; set; }

    /// <summary>Starts a cluster whose silos' names begin with a letter.</summary>
    public async Task<Scene> StartAsync(string letter, int count = 1, bool waitsForRestore = false)
    {
        var silos = new Scene(
            world,
            count,
            orleans =>
            {
                orleans.AddNotes(groups: 1, factor: count).Services.AddHealthChecks().AddRaftBackup();
                orleans.AddRaft(raft =>
                    raft.InitialSilos = [.. Enumerable.Range(1, count).Select(one => $"{letter}{one}")]
                );
                orleans.ConfigureRaftBackups(backups =>
                {
                    (backups.Interval, backups.IncrementInterval) = (TimeSpan.FromDays(1), Seconds(4));
                    backups.WaitForRestore = waitsForRestore;
                    Configure?.Invoke(backups);
                });
                ConfigureSilo?.Invoke(orleans);
            },
            Sink,
            letter
        );
        _clusters.Add(silos);
        await silos.StartAsync([.. Enumerable.Range(0, count)]);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        return silos;
    }

    /// <summary>Starts a cluster, and restores a mark into it.</summary>
    public async Task<Scene> RestoreAsync(string letter, string mark)
    {
        var silos = await StartAsync(letter, waitsForRestore: true);
        await silos.Service<IRaftBackups>(0).RestoreAsync(mark);
        return silos;
    }

    /// <summary>Destroys a cluster with all its disks.</summary>
    public void Lose(Scene silos)
    {
        _clusters.Remove(silos);
        silos.Dispose();
    }

    /// <summary>The name of the mark that a restore without a cluster's help chooses.</summary>
    public async Task<string?> FindAsync(RaftBackupQuery? query = null) =>
        (await Sink.FindBackupAsync(query ?? new()))?.Name;

    public void Dispose() => _clusters.ForEach(static silos => silos.Dispose());

    public static BackupMetadata MetadataOf(Scene silos) =>
        BackupMetadata.Parse(silos.Cluster.Catalog?.BackupMetadata ?? "");

    public static string IdOf(Scene silos) => Lineage.Show(silos.Cluster.Catalog!.Cluster);

    /// <summary>Gives the state 0 a text, and waits for an increment that has it.</summary>
    public static async Task<ChainLink> RestorePointAsync(Scene silos, string text)
    {
        await silos.WriteAsync(0, 0, text);
        var begun = silos.Cluster.Sink.Names.ToHashSet();
        await silos.UntilAsync(() =>
            MetadataOf(silos).Chain?.Last is { Number: > 0 } last && !begun.Contains(last.Name)
        );
        return MetadataOf(silos).Chain!.Last!;
    }

    public static Task<T> CallAsync<T>(Scene silos, Func<BackupService, Task<T>> call) =>
        silos[0].Process.CallAsync(() => call(silos[0].Services.GetRequiredService<BackupService>()));

    public static Task DeleteAsync(Scene silos, string name, string? owner = null) =>
        silos[0]
            .Process.CallAsync(() =>
                silos[0].Services.GetRequiredService<BackupService>().DeleteAsync(name, null, owner, default)
            );

    public static async Task RefusedAsync(Task call, params string[] texts)
    {
        var refusal = await Assert.ThrowsAsync<RaftException>(() => call);
        Assert.All(texts, text =>
            Assert.True(
                refusal.Message.Contains(text, StringComparison.Ordinal),
                $"'{text}' is not in: {refusal.Message}"
            )
        );
    }
}
