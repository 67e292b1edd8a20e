using System.Net;
using System.Text.Json.Nodes;
using Orleans.Raft.Tool;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>An operator who follows the status when most silos are lost.</summary>
public sealed class LostMajorityTests(ITestOutputHelper output)
{
    private const string Counter = "/counters/visits";

    [Fact]
    [Trait("Remedy", "catalog-lost: recover")]
    [Trait("Remedy", "requests-fail: status")]
    [Trait("Suite", "Nightly")]
    public async Task Two_of_three_silos_are_lost_and_return_empty()
    {
        await using var silos = AdviceRig.Create(output);
        silos.Launch(1);
        await silos.OperatorAt(1).FindAsync("start-silos", "Start s2, s3.");

        // The status answers before the start has come to the wait, and Orleans logs the interruption of its own stages.
        await silos[1].Process.WaitForLineAsync("Membership table waits for the clustering group");
        var (code, log) = await silos[1].StopAsync();
        Assert.Equal(0, code);
        Assert.DoesNotContain("   at Orleans.", log, StringComparison.Ordinal);
        silos.Launch(1, 2, 3);
        await silos.OperatorAt(1).BecomeHealthyAsync();
        var count = await silos[1].ExpectAsync(Counter, HttpStatusCode.OK, HttpMethod.Post);
        await silos.OperatorAt(1).ExpectAsync("group verify", 0, "identical");
        await silos[1].ExpectAsync("/traffic", HttpStatusCode.OK);

        await silos.KillAsync(2, 3);
        var lost = await silos.OperatorAt(1).FindAsync("catalog-lost", "in 5 groups");
        var command = $"recover --from-survivor {silos.PathOf("s1")}";
        Assert.Equal(command, Operator.CommandIn(lost, "recover"));
        await silos
            .OperatorAt(1)
            .ExpectAsync(Operator.CommandIn(Remedies.RequestsFail().FindCommands(), "status"), 2, command);
        await silos.OperatorAt(1).ExpectAsync("group recover", 1, command);
        await silos.OperatorAt(1).ExpectAsync("silo remove s2", 1, command);
        await silos[1].ExpectAsync("/ready", HttpStatusCode.ServiceUnavailable);
        await silos[1].ExpectAsync("/traffic", HttpStatusCode.OK);

        // With their other data intact, a recovery would lose writes for nothing.
        silos.Wipe([2, 3], "clustering");
        silos.Launch(2, 3);
        await silos.OperatorAt(1).AwaitAsync(status => KindsIn(status) is ["membership-lost", "silo-starting"]);
        await silos.OperatorAt(2).FindAsync("membership-lost");

        await silos.KillAsync(2, 3);
        silos.Wipe([2, 3]);
        silos.Launch(2, 3);
        await ExpectEmptiedAsync(silos, command);
        Assert.Equal(
            command,
            Operator.CommandIn(await silos.OperatorAt(2).FindAsync("catalog-lost", "s2, s3"), "recover")
        );
        await silos.KillAsync(1);
        Assert.Contains(
            "A majority of the voters still answers: s2 at",
            await TryAsync(command),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "The confirmation is",
            await TryAsync($"{command} --even-if-running"),
            StringComparison.Ordinal
        );
        silos.Launch(1);
        lost = await ExpectEmptiedAsync(silos, command);

        await silos.KillAsync(1, 2, 3);
        await silos.OperatorAt(1).RecoverAsync(lost);

        // The other two are not emptied again, although they have heard of the former membership table.
        silos.Launch(1, 2, 3);
        await silos.OperatorAt(1).BecomeHealthyAsync();
        Assert.Equal(count, await silos[2].ExpectAsync(Counter, HttpStatusCode.OK));
    }

    [Fact]
    [Trait("Remedy", "catalog-lost: recover")]
    public async Task Two_of_three_silos_are_lost_for_good()
    {
        await using var silos = AdviceRig.Create(output);
        silos.Launch(1, 2, 3);
        await silos.OperatorAt(2).BecomeHealthyAsync();
        var count = await silos[2].ExpectAsync(Counter, HttpStatusCode.OK, HttpMethod.Post);
        await silos.OperatorAt(2).ExpectAsync("group verify", 0, "identical");
        await silos.KillAsync(1, 3);
        var lost = await silos.OperatorAt(2).FindAsync("catalog-lost");
        await silos.KillAsync(2);
        await silos.OperatorAt(2).RecoverAsync(lost);
        silos.Launch(2);
        await silos.OperatorAt(2).FindAsync("start-silos", "Start s1, s3.");
        await silos.KillAsync(2);
        silos.Voters = [2];
        silos.Launch(2);
        foreach (var gone in (string[])["s1", "s3"])
        {
            await silos
                .OperatorAt(2)
                .FollowAsync(await silos.OperatorAt(2).FindAsync("silo-down", gone), "silo remove");
        }

        Assert.Single((await silos.OperatorAt(2).BecomeHealthyAsync()).Items("silos"));
        Assert.Equal(count, await silos[2].ExpectAsync(Counter, HttpStatusCode.OK));
    }

    [Fact]
    [Trait("Remedy", "backup-overdue: backup create")]
    [Trait("Remedy", "catalog-gone: restore")]
    [Trait("Remedy", "restore: backup list")]
    [Trait("Remedy", "restore: restore")]
    public async Task An_overdue_backup_is_taken_and_restored_when_only_a_worker_is_left()
    {
        await using var silos = AdviceRig.Create(output);
        silos.Settings["Orleans:Raft:Backup:Directory"] = silos.PathOf("backups");
        silos.Settings["Orleans:Raft:Backup:MaxAge"] = "00:00:08";
        silos.Settings.Remove("Orleans:Raft:HoldsReplicas");
        silos.Voters = [1];
        silos.Launch(1);
        silos.Settings["Orleans:Raft:HoldsReplicas"] = "false";
        silos.Launch(2);
        var count = await silos[1].ExpectAsync(Counter, HttpStatusCode.OK, HttpMethod.Post);
        await silos.OperatorAt(1).FollowAsync(await silos.OperatorAt(1).FindAsync("backup-overdue"), "backup create");
        await silos.OperatorAt(2).BecomeHealthyAsync();

        await silos.KillAsync(1);
        var gone = await silos.OperatorAt(2).FindAsync("catalog-gone", "Only s1");
        await silos.KillAsync(2);
        silos.Wipe([1, 2]);
        silos.Settings.Remove("Orleans:Raft:Backup:MaxAge");
        silos.Settings.Remove("Orleans:Raft:HoldsReplicas");
        silos.Settings["Orleans:Raft:Backup:WaitForRestore"] = "true";
        silos.Launch(1);
        await silos[1].ExpectAsync("/live", HttpStatusCode.OK);
        var waiting = await silos.OperatorAt(1).AwaitAsync(status => KindsIn(status) is ["restore"]);
        await silos[1].ExpectAsync("/ready", HttpStatusCode.ServiceUnavailable);
        await silos[1].ExpectAsync("/traffic", HttpStatusCode.ServiceUnavailable);

        var (closed, name) = (
            waiting.Items("problems")[0],
            Path.GetFileName(Directory.GetDirectories(silos.PathOf("backups")).Single())
        );
        Assert.Contains(name, await silos.OperatorAt(1).FollowAsync(closed, "backup list"), StringComparison.Ordinal);
        Assert.Equal(Operator.CommandIn(gone, "restore"), Operator.CommandIn(closed, "restore"));
        await silos.OperatorAt(1).FollowAsync(closed, "restore", ("BACKUP", name));
        await silos[1].ExpectAsync("/ready", HttpStatusCode.OK);
        await silos[1].ExpectAsync("/traffic", HttpStatusCode.OK);
        Assert.Equal(count, await silos[1].ExpectAsync(Counter, HttpStatusCode.OK));
    }

    // Types no phrase, and returns the error.
    private static async Task<string> TryAsync(string recovery)
    {
        using var errors = new StringWriter();
        Assert.Equal(1, await CommandLine.RunAsync(recovery.Split(' '), TextReader.Null, TextWriter.Null, errors));
        return $"{errors}";
    }

    private static string[] KindsIn(JsonNode status) =>
        [.. status.Items("problems").Select(one => one.Text("kind")).Distinct()];

    private static async Task<JsonNode> ExpectEmptiedAsync(SiloRig silos, string command)
    {
        var status = await silos
            .OperatorAt(1)
            .AwaitAsync(status =>
                status.Items("problems").Count(one => one.Text("kind") == "directory-lost") == 2
                && status["groups"].Number("unavailable") == 5
            );
        Assert.Equal(["joining", "joining"], status.Items("silos")[1..].Select(silo => silo.Text("state")));
        Assert.Equal(
            [$"orleans-raft {command}"],
            status.Items("problems").SelectMany(one => one.Items("commands")).Select(one => $"{one}").Distinct()
        );
        return status.Items("problems")[0];
    }
}
