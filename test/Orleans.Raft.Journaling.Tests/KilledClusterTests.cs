using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Three silo processes on real disks, whose journals are configured by settings.</summary>
[Trait("Suite", "Slow")]
public sealed class KilledClusterTests
{
    [Fact]
    public async Task Durable_collections_jobs_and_reminders_survive_the_kill_of_all_silos()
    {
        await using var rig = new SiloRig { Program = typeof(Program).Assembly.Location };
        rig.Settings.Remove("Orleans:GrainStorage:raft:ProviderType");
        rig.Settings["Orleans:Journaling:Default:ProviderType"] = "Raft";
        rig.Settings["Orleans:Journaling:Default:Groups"] = "3";
        rig.Settings["Orleans:Reminders:ProviderType"] = "Raft";
        rig.Settings["Orleans:Reminders:Groups"] = "1";
        rig.Settings["Reminders:MinimumReminderPeriod"] = "00:00:01";
        rig.Launch(1, 2, 3);
        var acknowledged = 0;
        for (; acknowledged < 40; acknowledged++)
        {
            await UntilAsync(rig[1 + (acknowledged % 3)], $"add numbers {acknowledged}", "done");
        }

        await UntilAsync(rig[1], "remind alarm", "done");

        // Both jobs are in one journal, which the first silo owns. The kill comes before their time.
        var due = TimeProvider.System.GetUtcNow().AddSeconds(15).UtcTicks;
        var cancelled = await rig[1].AskAsync($"schedule jobs 1 {due}");
        await rig[1].AskAsync($"schedule jobs 2 {due}");
        Assert.Equal("True", await rig[2].AskAsync($"cancel jobs {cancelled}"));

        var underWay = rig[3].Process.AskAsync($"add numbers {acknowledged}");
        await rig.KillAsync(1, 2, 3);
        acknowledged += await underWay == "done" ? 1 : 0;
        rig.Launch(1, 2, 3);

        await UntilAsync(rig[2], "show jobs", "2;2;2");
        await UntilAsync(rig[1], "show numbers", Numbers(acknowledged), Numbers(41));
        await UntilAsync(rig[3], "add numbers 40", "done");
        await UntilAsync(rig[3], "show numbers", Numbers(41));
        await UntilAsync(rig[1], "show jobs", "2;2;2");
        await UntilAsync(rig[2], "reminded alarm", "True");
    }

    private static string Numbers(int count) =>
        string.Join(';', Enumerable.Repeat(string.Join(',', Enumerable.Range(0, count)), 3));

    private static Task UntilAsync(RigSilo silo, string line, params string[] expected)
    {
        var answer = "";
        return Until.TrueAsync(IsExpectedAsync, () => $"{line}: {answer}");

        async Task<bool> IsExpectedAsync()
        {
            answer = await silo.AskAsync(line);
            return expected.Contains(answer);
        }
    }
}
