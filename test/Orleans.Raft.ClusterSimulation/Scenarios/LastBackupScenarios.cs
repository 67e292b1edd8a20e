using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Which backup the cluster reports as its last good one.</summary>
internal static class LastBackupScenarios
{
    private const string Part = "1-states.bak";

    [Scenario(Seeds = 1)]
    public static async Task A_backup_that_is_deleted_or_damaged_does_not_count_as_good(World world)
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddNotes(groups: 1));
        await silos.StartAsync(0, 1, 2);
        await Health.AwaitAsync(silos.Cluster);
        var (sink, backups, process) = (silos.Cluster.Sink, silos.Service<IRaftBackups>(0), silos[0].Process);
        var service = silos[0].Services.GetRequiredService<BackupService>();
        sink.Hold = async (name, file) =>
        {
            if ((name, file) is ("gone", Part))
            {
                await RefusedAsync<RaftException>(service.DeleteAsync(name, null, null, default), "s1 is writing");
                await sink.DeleteBackupAsync(name, default);
            }
        };
        await RefusedAsync<RaftException>(backups.CreateAsync("gone"), "was deleted while");
        Assert.Empty(sink.Names);

        sink["copy", Part] = [];
        await RefusedAsync<RaftException>(backups.CreateAsync("copy"), "already");
        Assert.True(sink.Has("copy", Part));

        await backups.CreateAsync("older");
        await backups.CreateAsync("newer");
        var whole = sink["older", Part];
        foreach (var (name, next) in new[] { ("newer", "older"), ("older", null) })
        {
            sink[name, Part] = [.. sink[name, Part], 0];
            await RefusedAsync<InvalidDataException>(VerifyAsync(name), "damaged");
            Assert.Equal(next, service.Silo.MetadataStore.Known.LastGood?.Name);
        }

        sink["older", Part] = whole;
        await VerifyAsync("older");
        Assert.Equal("older", service.Silo.MetadataStore.Known.LastGood?.Name);

        Task VerifyAsync(string name) => process.CallAsync(() => service.VerifyAsync(name, null, null, default));
    }

    private static async Task RefusedAsync<T>(Task call, string text)
        where T : Exception =>
        Assert.Contains(text, (await Assert.ThrowsAsync<T>(() => call)).Message, StringComparison.Ordinal);
}
