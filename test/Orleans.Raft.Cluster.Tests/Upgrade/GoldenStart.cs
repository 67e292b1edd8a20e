using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>Starts the silos of golden data in this process.</summary>
internal static class GoldenStart
{
    /// <summary>Starts all silos. With <paramref name="withoutOne"/>, the third one, a voter, is missing at first.</summary>
    public static async Task RunAsync(IHost[] hosts, Func<IHost[], Task>? withoutOne, CancellationToken limit)
    {
        var first = withoutOne is null ? hosts : [.. hosts.Except([hosts[2]])];
        await Task.WhenAll(first.Select(host => host.StartAsync(limit)));
        if (withoutOne is not null)
        {
            await Until.TrueAsync(() =>
                first.All(static host => host.Services.GetRequiredService<LocalRaft>().Opened.Progress.IsSettled)
            );
            await withoutOne(first);
            await hosts[2].StartAsync(limit);
        }
    }
}
