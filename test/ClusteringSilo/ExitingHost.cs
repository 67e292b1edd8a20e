using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>A silo whose process exits while it writes: <c>exiting siloPort directory</c>. It needs Linux.</summary>
internal static class ExitingHost
{
    private const int PauseMicroseconds = 1_500_000;

    public static async Task RunAsync(string[] arguments)
    {
        // Exit handlers run in reverse order, so this pause follows the destructors of RocksDB, which is not loaded yet.
        var sleep = NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "usleep");
        Marshal.ThrowExceptionForHR(AddExitHandler(sleep, PauseMicroseconds, library: 0));

        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(silo =>
            silo.UseLocalhostClustering(int.Parse(arguments[1], CultureInfo.InvariantCulture), gatewayPort: 0)
                .AddRaft(raft => raft.DataDirectory = arguments[2])
                .AddRaftGrainStorage("raft")
        );
        var host = builder.Build();
        await host.StartAsync();
        var storage = host.Services.GetRequiredKeyedService<IGrainStorage>("raft");
        var written = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await await Task.WhenAny(written.Task, WriteAsync(storage, written));
        Environment.Exit(0);
    }

    private static async Task WriteAsync(IGrainStorage storage, TaskCompletionSource written)
    {
        for (var key = 0; ; key++)
        {
            if (await StorageCaller.DoAsync(storage, "write", $"{key}", null, "text") is { Outcome: "done" })
            {
                written.TrySetResult();
            }
        }
    }

    [DllImport("libc", EntryPoint = "__cxa_atexit")]
    private static extern int AddExitHandler(nint handler, nint argument, nint library);
}
