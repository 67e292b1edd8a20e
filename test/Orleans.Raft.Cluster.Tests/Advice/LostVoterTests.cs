using System.Net;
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
        await using var silos = new WebSilos(output);
        silos.Settings[Count] = Deployment.OfCompose().Containers[0].Variables[Count];
        Assert.Equal(silos.Settings[Count], Deployment.OfKubernetes().Containers[0].Variables[Count]);
        silos.Start("123", "123");
        var first = silos['1'];
        await first.BecomeHealthyAsync();
        var count = await silos.ExpectAsync('1', "/counters/a", HttpStatusCode.OK, HttpMethod.Post);

        await silos.StopAsync('3');
        var problem = await first.FindAsync("voter-needs-new-silo");
        Assert.Matches(@"s2 +voter +127.*\ns3 +voter \(down\)", (await first.RunAsync("voter list")).Output);
        Assert.Contains(
            "s3",
            await first.FollowAsync(await first.FindAsync("copies-lacking"), "autopilot plan"),
            StringComparison.Ordinal
        );
        silos.Start("4", "1234");
        await first.FindAsync("silo-down");
        await first.FollowAsync(problem, "silo remove");
        await ExpectListsAsync(first, "s1 s2 s4");

        silos.Start("5", "124");
        await silos.ExpectAsync('5', "/ready", HttpStatusCode.OK);
        await silos.StopAsync('2');
        problem = await first.FindAsync("voter-needs-spare", "add s5");
        await first.ExpectAsync("silo remove s2", 1, problem.Text("remedy"));
        await first.ExpectAsync("silo remove s2 --successor s5", 1, "s5 is not a spare");
        Assert.DoesNotContain(
            "operator has removed s2",
            (await first.RunAsync("autopilot events")).Output,
            StringComparison.Ordinal
        );
        await first.FollowAsync(problem, "silo drain");
        await silos.StopAsync('5');
        silos.Start("5", "1245");
        await silos.ExpectAsync('5', "/ready", HttpStatusCode.OK);
        await first.FollowAsync(problem, "silo remove");
        await ExpectListsAsync(first, "s1 s4 s5");

        // Grows as the deployment page says, and restarts no silo.
        silos.Start("67", "14567");
        await silos.ExpectAsync('6', "/ready", HttpStatusCode.OK);
        await silos.ExpectAsync('7', "/ready", HttpStatusCode.OK);
        await silos.StopAsync('4');
        Assert.Contains(
            "will pass to s",
            await first.FollowAsync(await first.FindAsync("silo-down"), "silo remove"),
            StringComparison.Ordinal
        );
        await ExpectListsAsync(first, "s1 s5 s6 s7");
        Assert.Equal(count, await silos.ExpectAsync('7', "/counters/a", HttpStatusCode.OK));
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
