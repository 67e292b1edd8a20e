using System.Net;
using System.Text.RegularExpressions;
using Orleans.Raft.Cluster.Tests.Deploy;
using Orleans.Raft.Tool;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>An operator who follows the status when one voter after the other is lost.</summary>
public sealed class LostVoterTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Remedy", "voter-needs-new-silo: silo remove")]
    [Trait("Remedy", "voter-needs-spare: silo drain")]
    [Trait("Remedy", "voter-needs-spare: silo remove")]
    [Trait("Remedy", "silo-down: silo remove")]
    [Trait("Remedy", "copies-lacking: autopilot plan")]
    public async Task A_dead_voter_is_replaced_by_a_new_silo_by_a_holder_and_among_five_silos_by_a_spare()
    {
        const string Count = "Orleans__Clustering__VoterCount";
        await using var silos = AdviceRig.Create(output);
        silos.Variables[Count] = $"{DeployFiles.ReadYaml("compose.yaml")[0]["x-settings"]![Count]}";
        Assert.Equal(silos.Variables[Count], Deployment.OfKubernetes().Containers[0].Variables[Count]);
        silos.Launch(1, 2, 3);
        var first = silos.OperatorAt(1);
        await first.BecomeHealthyAsync();
        var count = await silos[1].ExpectAsync("/counters/a", HttpStatusCode.OK, HttpMethod.Post);

        await silos[3].StopAsync();
        var problem = await first.FindAsync("voter-needs-new-silo");

        // The list goes by the connections, which may end after membership has the news.
        await Until.AsyncTrue(
            async () => (await first.RunAsync("voter list")).Output,
            static list => Regex.IsMatch(list, @"s2 +voter +127.*\ns3 +voter \(down\)")
        );
        Assert.Contains(
            "s3",
            await first.FollowAsync(await first.FindAsync("copies-lacking"), "autopilot plan"),
            StringComparison.Ordinal
        );
        silos.Voters = [1, 2, 3, 4];
        silos.Launch(4);
        await first.FindAsync("silo-down");
        var spare = Assert.Single((await first.RunAsync("voter list --json")).Json.Items("spares")).Text("address");
        await first.ExpectAsync("silo remove s3 --address 127.0.0.1:1", 1, $"s4 has {spare}");
        await first.FollowAsync(problem, "silo remove");
        await ExpectListsAsync(first, "s1 s2 s4");

        silos.Voters = [1, 2, 4];
        silos.Launch(5);
        await silos[5].ExpectAsync("/ready", HttpStatusCode.OK);
        await silos[2].StopAsync();
        problem = await first.FindAsync("voter-needs-spare", "add s5");
        await first.ExpectAsync("silo remove s2", 1, problem.Text("remedy"));
        await first.ExpectAsync("silo remove s2 --successor s5", 1, "s5 is not a spare");
        Assert.DoesNotContain(
            "operator has removed s2",
            (await first.RunAsync("autopilot events")).Output,
            StringComparison.Ordinal
        );
        await first.FollowAsync(problem, "silo drain");
        await silos[5].StopAsync();
        silos.Voters = [1, 2, 4, 5];
        silos.Launch(5);
        await silos[5].ExpectAsync("/ready", HttpStatusCode.OK);
        await first.FollowAsync(problem, "silo remove");
        await ExpectListsAsync(first, "s1 s4 s5");

        // Grows as the deployment page says, and restarts no silo.
        silos.Voters = [1, 4, 5, 6, 7];
        silos.Launch(6, 7);
        await silos[6].ExpectAsync("/ready", HttpStatusCode.OK);
        await silos[7].ExpectAsync("/ready", HttpStatusCode.OK);
        await silos[4].StopAsync();
        Assert.Contains(
            "will pass to s",
            await first.FollowAsync(await first.FindAsync("silo-down"), "silo remove"),
            StringComparison.Ordinal
        );
        await ExpectListsAsync(first, "s1 s5 s6 s7");
        Assert.Equal(count, await silos[7].ExpectAsync("/counters/a", HttpStatusCode.OK));
    }

    private static async Task ExpectListsAsync(Operator person, string silos)
    {
        var status = await person.BecomeHealthyAsync();
        Assert.Equal(silos, string.Join(' ', status.Items("silos").Select(silo => silo.Text("name"))));
        await Until.AsyncTrue(
            () => person.RunAsync("voter list --json"),
            run =>
                run.Code == 0
                && run.Json.Items("voters").Length == 3
                && silos
                    == string.Join(
                        ' ',
                        run.Json.Items("voters")
                            .Concat(run.Json.Items("spares"))
                            .Select(one => one.Text("name"))
                            .Order(StringComparer.Ordinal)
                    )
        );
    }
}
