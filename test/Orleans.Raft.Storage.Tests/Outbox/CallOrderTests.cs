using System.Diagnostics;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>Runs <see cref="CallOrders"/>, in a process whose thread pool has one worker.</summary>
public sealed class CallOrderTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(nameof(CallMix.Commits))]
    [InlineData(nameof(CallMix.Adds))]
    [InlineData(nameof(CallMix.Both))]
    public Task Each_order_and_outcome_of_two_calls_keeps_state_and_events_together(string mix) => RunAsync(mix, 2);

    [Theory]
    [Trait("Suite", "Nightly")]
    [InlineData(nameof(CallMix.Commits))]
    [InlineData(nameof(CallMix.Adds))]
    public Task Each_order_and_outcome_of_three_calls_keeps_state_and_events_together(string mix) => RunAsync(mix, 3);

    private async Task RunAsync(string mix, int calls)
    {
        var start = new ProcessStartInfo("dotnet", [typeof(CallOrders).Assembly.Location, "orders", mix, $"{calls}"])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment =
            {
                ["DOTNET_ThreadPool_ForceMinWorkerThreads"] = "1",
                ["DOTNET_ThreadPool_ForceMaxWorkerThreads"] = "1",
            },
        };
        using var process = Process.Start(start)!;
        try
        {
            var errors = process.StandardError.ReadToEndAsync();
            output.WriteLine(await process.StandardOutput.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(15)));
            await process.WaitForExitAsync();
            Assert.True(process.ExitCode == 0, await errors);
        }
        finally
        {
            process.Kill();
        }
    }
}
