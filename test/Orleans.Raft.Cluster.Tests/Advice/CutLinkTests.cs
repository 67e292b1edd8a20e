using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>An operator who follows the status while two of three silos don't reach each other.</summary>
[Trait("Pace", "Waiting")]
public sealed class CutLinkTests
{
    private volatile bool _isCut;

    [Fact]
    [Trait("Remedy", "link-cut: silo can-stop")]
    [Trait("Remedy", "see-status: status")]
    public async Task All_silos_name_the_link_and_the_same_silo_to_stop_and_storage_works_meanwhile()
    {
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 3, (orleans, silo) =>
            orleans
                .AddRaft(static _ => { })
                .Services.AddTransient<ISiloLinks>(services => new Links(
                    ActivatorUtilities.CreateInstance<EndpointPeers>(services),
                    services,
                    peer => _isCut && (silo, peer) is (0, "s3") or (2, "s1")
                ))
        );
        await scene.StartAsync(0, 1, 2);
        _isCut = true;
        var people = Enumerable.Range(0, 3).Select(silo => new Operator(scene.Url(silo))).ToArray();
        var statuses = await Task.WhenAll(
            people.Select(static person =>
                person.AwaitAsync(static status =>
                    status.Items("problems") is [var only] && only.Text("kind") == "link-cut"
                )
            )
        );
        Assert.All(statuses, static status =>
        {
            Assert.StartsWith("s1 and s3 can't reach each other", status.Text("summary"), StringComparison.Ordinal);
            Assert.All(status.Items("silos"), static silo => Assert.Equal("live", silo.Text("state")));
        });
        await Task.WhenAll(
            from silo in scene.Silos.Running
            from key in Enumerable.Range(0, 10)
            select scene
                .Silos[silo]
                .GetRequiredKeyedService<IGrainStorage>("shop")
                .WriteStateAsync("count", GrainId.Create("visits", $"{silo}-{key}"), new GrainState<int>(1))
        );
        var links = await AdminSilo.Of(scene.Silos[1]).Status.ReadLinksAsync();
        Assert.Equal(
            "s1>s3 s3>s1",
            string.Join(
                ' ',
                links
                    .Where(static link => link.RoundTripMs is null)
                    .Select(static link => $"{link.From}>{link.To}")
                    .Order()
            )
        );

        await people[1].ExpectAsync(Operator.CommandIn(Remedies.SeeStatus().FindCommands(), "status"), 1, "stop s3");
        await people[1].ExpectAsync("silo can-stop s2", 1, "that reach each other");
        await people[1].FollowAsync(statuses[0].Items("problems")[0], "silo can-stop");
        _isCut = false;
        await people[0].BecomeHealthyAsync();
    }

    // Loses what Raft sends to some silos, as a network that drops packets does.
    private sealed class Links(ISiloLinks inner, IServiceProvider services, Func<string, bool> isCut) : ISiloLinks
    {
        public void Send(string peer, byte[] batch)
        {
            if (!isCut(peer))
            {
                inner.Send(peer, batch);
            }
        }

        public Task<PeerAnswer?> AskAsync(string address, PeerRequest request) =>
            services
                .GetRequiredService<SiloDirectory>()
                .Members.Any(one => one.Value.SiloAddress.ToParsableString() == address && isCut(one.Key))
                ? new TaskCompletionSource<PeerAnswer?>().Task
                : inner.AskAsync(address, request);
    }
}
