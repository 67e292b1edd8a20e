using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;
using static ReleaseSilo.GoldenSilos;

namespace ReleaseSilo;

/// <summary>
/// Writes golden data with <see cref="Vouchers"/> while expiry is paused. The owners <c>a</c> and <c>b</c> get 15
/// vouchers each: five are in an encrypted full backup, and the others in its increments, between which a group splits.
/// The state <c>cleared</c> is in the full backup and is deleted by an increment. <c>expected.tsv</c> has a page token.
/// </summary>
internal static class GoldenVouchers
{
    // The offers with this time are overdue on any machine that opens the data.
    private static readonly DateTimeOffset Past = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public static async Task WriteAsync(string directory)
    {
        var hosts = await StartAsync(directory, Vouchers.Add);
        var services = hosts[0].Services;
        await FoundedAsync(services);
        await services.GetRequiredService<IRaftExpiryManagement>().PauseAsync();
        await IssueAsync(services, first: 1);
        await UntilAsync(services, "write", "cleared", "1");
        await Task.WhenAll(hosts.Select(static host => host.StopAsync()));
        hosts.ForEach(static host => host.Dispose());

        // The schedule takes its full backup when it starts.
        var backups = Path.Combine(directory, "backups");
        hosts = await StartAsync(directory, orleans => Vouchers.Add(Schedule(orleans, backups)));
        services = hosts[0].Services;
        await NextRestorePointAsync(backups);
        await IssueAsync(services, first: 6);
        var cleared = await Application.DoAsync(services, "read", "cleared", null, null);
        await UntilAsync(async () =>
            (await Application.DoAsync(services, "clear", "cleared", cleared.ETag, null)).Outcome == "done"
        );
        await NextRestorePointAsync(backups);
        await SplitAsync(services, "raft");
        await IssueAsync(services, first: 11);
        await UntilAsync(services, "indexes", "", "30/30/0");
        var token = await Vouchers.AskAsync(services, "token", "a", null);
        await NextRestorePointAsync(backups);
        await EndAsync(directory, [$"token\ta\t{token}"]);
    }

    private static ISiloBuilder Schedule(ISiloBuilder orleans, string directory) =>
        orleans.ConfigureRaftBackups(options =>
        {
            (options.Directory, options.Interval) = (directory, TimeSpan.FromDays(1));
            options.Offset = TimeSpan.FromHours((TimeProvider.System.GetUtcNow().Hour + 12) % 24);
            options.IncrementInterval = TimeSpan.FromSeconds(10);
        });

    private static async Task IssueAsync(IServiceProvider services, int first)
    {
        var last = first + 4;
        foreach (var owner in new[] { "a", "b" })
        {
            for (var number = first; number <= last; number++)
            {
                await Vouchers.IssueAsync(services.GetRequiredService<IGrainFactory>(), owner, number, Past);
            }

            await UntilAsync(services, "vouchers", owner, $"{last}/{last}/{last - (last / 5)}/{last / 5}");
        }
    }

    private static Task NextRestorePointAsync(string directory)
    {
        var (sink, now) = (new RaftBackupDirectory(directory), TimeProvider.System.GetUtcNow());
        return UntilAsync(async () =>
            await sink.FindBackupAtAsync(TimeProvider.System.GetUtcNow()) is { Increment: not null } mark
            && mark.Time > now
        );
    }
}
