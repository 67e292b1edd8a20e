using Xunit;

namespace Orleans.Raft.Cluster.Tests.Samples;

/// <summary>A sample that runs to its end, or until it is killed, as a process of its own.</summary>
internal static class SampleRun
{
    /// <summary>Runs a sample to its end; its output, after checking that it ended well.</summary>
    public static async Task<string> ToEndAsync(string sample, string arguments, string folder = "")
    {
        await using var run = Start(sample, arguments, folder);
        return await run.WaitForSuccessAsync();
    }

    /// <summary>Runs a sample until a line contains a text, and kills it then.</summary>
    public static async Task KilledAtAsync(string sample, string arguments, string text)
    {
        await using var run = Start(sample, arguments);
        await run.WaitForLineAsync(text);
        Assert.False(run.HasExited, $"{sample} ended before it could be killed:\n{run}");
        await run.KillAsync();
    }

    /// <summary>A range of ports that three silos can use.</summary>
    public static int FreePorts() => LoopbackPorts.TakeAt([0, 1, 2, 100, 101, 102, 200, 201, 202]);

    /// <summary>Starts a sample.</summary>
    public static Child Start(string sample, string arguments, string folder = "") =>
        new(Programs.Command(Programs.Sample(sample), arguments, folder: folder)) { Limit = TimeSpan.FromMinutes(3) };
}
