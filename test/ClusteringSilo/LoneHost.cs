using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// A silo of somebody who sets nothing, neither its name nor an option of Raft: <c>lone siloPort gatewayPort</c>. Counts
/// its starts in a state, prints <c>> NAME COUNT</c>, and ends with its input.
/// </summary>
internal static class LoneHost
{
    public static async Task RunAsync(string[] arguments)
    {
        var builder = Host.CreateApplicationBuilder(["--environment", Environments.Development]);
        builder.UseOrleans(silo =>
            silo.UseLocalhostClustering(Number(arguments[1]), Number(arguments[2])).AddRaftGrainStorage("raft")
        );
        using var host = builder.Build();
        await host.StartAsync();
        var storage = host.Services.GetRequiredKeyedService<IGrainStorage>("raft");
        var last = await StorageCaller.DoAsync(storage, "read", "starts", null, null);
        var count = Number(last.Text ?? "0") + 1;
        var written = await StorageCaller.DoAsync(storage, "write", "starts", last.ETag, $"{count}");
        Console.Out.WriteLine(
            $"> {host.Services.GetRequiredService<ILocalSiloDetails>().Name} "
                + (written.Outcome == "done" ? written.Text : $"{last} {written}")
        );
        while (await Console.In.ReadLineAsync() is not null) { }

        await host.StopAsync();
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
