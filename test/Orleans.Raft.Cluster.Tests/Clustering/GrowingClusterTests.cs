using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>Processes whose votes and copies follow their settings, without any management call.</summary>
public sealed class GrowingClusterTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly SiloRig _silos = new(output.WriteLine)
    {
        Program = SiloPrograms.Clustering,
        Arguments = "settings",
        Settings =
        {
            ["Orleans:GrainStorage:raft:Groups"] = "2",
            ["Orleans:Raft:SettleTime"] = "00:00:02",
            ["Orleans:Raft:ReplacementDelay"] = "00:00:01",
        },
    };

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _silos.DisposeAsync();

    [Fact]
    public async Task One_silo_becomes_three_without_a_restart_and_a_fourth_takes_its_place_when_it_dies()
    {
        _silos.Settings["Orleans:Raft:DeadAfter"] = "00:00:08";
        _silos.Voters = [5];
        await _silos.StartAsync(5);
        await _silos[5].ExpectAsync("count", "I");

        _silos.Voters = [1, 2, 3, 5];
        await _silos.StartAsync(1, 2, 3);
        await Until.AsyncTrue(
            () => _silos[1].AskAsync("plan"),
            static plan => plan.Contains("1 of [s5] on s5", StringComparison.Ordinal)
        );
        Assert.Equal("s5", await _silos[1].AskAsync("voters"));
        await _silos[5].ExpectAsync("raft-can-stop", "Unhealthy");
        await _silos[3].ExpectAsync("raft-clustering", "Healthy s3 is a spare");

        _silos[5].Configure();
        await _silos[1].ExpectAsync("voters", "s1,s2,s5");
        await _silos[1].ExpectAsync("copies", "3");
        await _silos[5].ExpectAsync("raft-can-stop", "Healthy");

        await _silos.KillAsync(5);
        await _silos[3].ExpectAsync("count", "II");
        await Until.AsyncTrue(() => _silos[1].AskAsync("voters"), static voters => voters == "s1,s2,s3");
        await _silos[1].ExpectAsync("raft-can-stop", "Healthy");
        await Until.AsyncTrue(
            () => _silos[1].AskAsync("events"),
            static events => events.Contains("table moves from s5 to s3: s5 is lost", StringComparison.Ordinal)
        );

        await _silos.StartAsync(5);
        await _silos[5].ExpectAsync("raft-clustering", "Healthy s5 is a spare");
        await _silos[5].ExpectAsync("count", "III");
    }

    [Fact]
    public async Task Four_silos_outlive_two_voters_in_turn_and_take_back_one_with_an_empty_disk()
    {
        _silos.Settings["Orleans:Raft:DeadAfter"] = "00:00:06";
        _silos.Voters = [1, 2, 3, 4];
        await _silos.StartAsync(1, 2, 3, 4);
        await _silos[4].ExpectAsync("count", "I");
        await _silos[4].ExpectAsync("voters", "s1,s2,s3");

        await _silos.KillAsync(1);
        await _silos[4].ExpectAsync("voters", "s2,s3,s4");
        await _silos[2].ExpectAsync("raft-can-stop", "Healthy");
        await _silos.KillAsync(2);
        await _silos[4].ExpectAsync("count", "II");

        _silos.Wipe([1]);
        await _silos.StartAsync(1);
        await _silos[4].ExpectAsync("voters", "s1,s3,s4");
        await _silos[3].ExpectAsync("raft-can-stop", "Healthy");
        await _silos[1].ExpectAsync("count", "III");
    }
}
