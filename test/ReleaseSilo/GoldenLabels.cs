using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;
using static ReleaseSilo.GoldenSilos;

namespace ReleaseSilo;

/// <summary>
/// Writes golden data with <see cref="Labels"/>. One cluster takes the backup <c>first</c>. Another one restores it and
/// takes <c>second</c>, and each clears a label. The second cluster is killed during a move, in which state 0 is
/// changed and mirrored, a write of 1 and a clear of 2 are pending, 3 is copied, 4 was cleared before, and 5 is not
/// copied. <c>expected.tsv</c> has the ETag of a cleared label.
/// </summary>
internal static class GoldenLabels
{
    public static async Task WriteAsync(string directory)
    {
        var (backups, lost) = (Path.Combine(directory, "backups"), Path.Combine(directory, "lost"));
        await RunAsync(lost, backups, async services =>
        {
            await PutAsync(services, "labels", "0=red 1=RED 2=red 3=blue 2=_");
            await UntilAsync(services, "backup", "first", backups);
        });
        Directory.Delete(lost, recursive: true);
        await RunAsync(directory, backups, async services =>
        {
            await services.GetRequiredService<IRaftBackups>().RestoreAsync("first");
            await PutAsync(services, "labels", "4=Red 5=blue 3=_");
            await UntilAsync(services, "verify", "", "4/0");
            await UntilAsync(services, "backup", "second", backups);
        });

        var silo = (await StartAsync(directory, orleans => Labels.Add(orleans, Path.Combine(directory, "files"))))[
            0
        ].Services;
        await PutAsync(silo, "moving", "0=old 1=old 2=old 3=old 4=old 5=old 4=_");
        FileStorage.Failing = ["5"];
        await UntilAsync(silo, "move", "start", "start");
        await PutAsync(silo, "moving", "0=new");
        await UntilAsync(silo, "progress", "", "Moving/1/0");
        FileStorage.Failing = ["1", "2", "5"];
        await PutAsync(silo, "moving", "1=new 2=_");
        await UntilAsync(silo, "progress", "", "Moving/1/2");
        await EndAsync(directory, [$"etag\tlabels:3\t{await Labels.AskAsync(silo, "etag", "labels:3", null)}"]);
    }

    private static async Task RunAsync(string directory, string backups, Func<IServiceProvider, Task> use)
    {
        var hosts = await StartAsync(directory, orleans =>
            Labels.Add(orleans.ConfigureRaftBackups(options => options.Directory = backups), files: null)
        );
        await FoundedAsync(hosts[0].Services);
        await use(hosts[0].Services);
        await Task.WhenAll(hosts.Select(static host => host.StopAsync()));
        hosts.ForEach(static host => host.Dispose());
    }

    private static async Task PutAsync(IServiceProvider services, string provider, string changes)
    {
        foreach (var change in changes.Split(' ').Select(static one => one.Split('=')))
        {
            await UntilAsync(services, "put", $"{provider}:{change[0]}", change[1]);
        }
    }
}
