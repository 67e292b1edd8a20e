using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>Processes whose votes and copies follow their settings, without any management call.</summary>
public sealed class GrowingClusterTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly SettingsSilos _silos = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _silos.DisposeAsync();
        output.WriteLine(_silos.ToString());
    }

    [Fact]
    public async Task One_silo_becomes_three_without_a_restart_and_a_fourth_takes_its_place_when_it_dies()
    {
        _silos.Settings["Orleans:Raft:DeadAfter"] = "00:00:08";
        await _silos.StartAsync("5", list: "5");
        await _silos.ExpectAsync('5', "count", "I");

        await _silos.StartAsync("123", list: "1235");
        await Until.AsyncTrue(
            () => _silos['1'].AskAsync("plan"),
            static plan => plan.Contains("1 of [s5] on s5", StringComparison.Ordinal)
        );
        Assert.Equal("s5", await _silos['1'].AskAsync("voters"));
        await _silos.ExpectAsync('5', "raft-can-stop", "Unhealthy");
        await _silos.ExpectAsync('3', "raft-clustering", "Healthy s3 is a spare");

        _silos.Configure('5', list: "1235");
        await _silos.ExpectAsync('1', "voters", "s1,s2,s5");
        await _silos.ExpectAsync('1', "copies", "3");
        await _silos.ExpectAsync('5', "raft-can-stop", "Healthy");

        await _silos.KillAsync("5");
        await _silos.ExpectAsync('3', "count", "II");
        await Until.AsyncTrue(() => _silos['1'].AskAsync("voters"), static voters => voters == "s1,s2,s3");
        await _silos.ExpectAsync('1', "raft-can-stop", "Healthy");
        await Until.AsyncTrue(
            () => _silos['1'].AskAsync("events"),
            static events => events.Contains("table moves from s5 to s3: s5 is lost", StringComparison.Ordinal)
        );

        await _silos.StartAsync("5", list: "1235");
        await _silos.ExpectAsync('5', "raft-clustering", "Healthy s5 is a spare");
        await _silos.ExpectAsync('5', "count", "III");
    }

    [Fact]
    public async Task Four_silos_outlive_two_voters_in_turn_and_take_back_one_with_an_empty_disk()
    {
        _silos.Settings["Orleans:Raft:DeadAfter"] = "00:00:06";
        await _silos.StartAsync("1234", list: "1234");
        await _silos.ExpectAsync('4', "count", "I");
        await _silos.ExpectAsync('4', "voters", "s1,s2,s3");

        await _silos.KillAsync("1");
        await _silos.ExpectAsync('4', "voters", "s2,s3,s4");
        await _silos.ExpectAsync('2', "raft-can-stop", "Healthy");
        await _silos.KillAsync("2");
        await _silos.ExpectAsync('4', "count", "II");

        Directory.Delete(_silos.DirectoryOf('1'), recursive: true);
        await _silos.StartAsync("1", list: "1234");
        await _silos.ExpectAsync('4', "voters", "s1,s3,s4");
        await _silos.ExpectAsync('3', "raft-can-stop", "Healthy");
        await _silos.ExpectAsync('1', "count", "III");
    }
}
