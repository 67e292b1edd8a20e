using System.Net;
using System.Net.Sockets;
using Orleans.Raft.Storage.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class ClusteringNodeTests
{
    [Fact]
    public async Task A_port_that_is_taken_ends_the_start_with_a_reason_that_no_later_error_hides()
    {
        await using var cluster = new VoterCluster(1);
        using var taken = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        taken.Bind(new IPEndPoint(IPAddress.Loopback, cluster.PortOf("s1")));
        taken.Listen();
        var node = cluster.NewNode("s1");
        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            node.StartAsync(CancellationToken.None)
        );
        Assert.Contains("cannot listen", failure.Message, StringComparison.Ordinal);

        // The host disposes what has not started, and would tell what that throws instead.
        await node.DisposeAsync();
    }

    [Fact]
    public async Task A_directory_is_refused_under_another_cluster_id_also_before_it_has_a_saved_state()
    {
        await using var cluster = new VoterCluster(1);
        await cluster.StartAsync("s1");
        await cluster.SeesAsync("s1", static table => table.Voters[1].OpenCounter == 1, "the start is in the log");
        await cluster.StopAsync("s1");

        cluster.ClusterId = "other";
        var node = await cluster.StartAsync("s1");
        await Until.TrueAsync(
            () => node.Voter!.Finding.Contains("ClusterId must not change", StringComparison.Ordinal),
            "s1 names the reason"
        );
        var refusal = await Assert.ThrowsAsync<Runtime.OrleansConfigurationException>(() =>
            cluster.Table("s1").InitializeMembershipTableAsync(true, default).WaitAsync(Until.Limit)
        );
        Assert.Contains("of the cluster 'test', this is 'other'", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_voter_whose_list_has_changed_gets_no_warning_about_initial_silos()
    {
        await using var cluster = new VoterCluster(1);
        await cluster.StartAsync("s1");
        await cluster.SeesAsync("s1", static _ => true, "the group exists");
        await cluster.StopAsync("s1");

        cluster.Add("s2");
        await cluster.StartAsync("s1");
        Assert.DoesNotContain("InitialSilos", cluster.Log.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Voters_find_each_other_though_their_settings_spell_the_names_in_other_letters()
    {
        await using var cluster = new VoterCluster(3);

        // As a silo's own name is what it is, and the others' come from variables in capitals.
        Dictionary<string, string> Spelled(string own) =>
            cluster.Names.ToDictionary(name => name == own ? name : name.ToUpperInvariant(), cluster.AddressOf);

        await Task.WhenAll(cluster.Names.Select(name => cluster.StartAsync(name, Spelled(name))));
        await cluster.ClientAsync("s9", Spelled("s2"));
        var table = cluster.Table("s9");
        await table.InitializeMembershipTableAsync(true, CancellationToken.None);
        await cluster.HaveRowsAsync(0, cluster.Names);
        Assert.Equal(["s1", "s2", "s3"], cluster["s1"].Voter!.Table!.Voters.Values.Select(voter => voter.Name));

        // A cluster that exists takes a voter whose settings were respelled, as one that it counts on.
        await cluster.StopAsync("s1");
        await cluster.StartAsync("s1", cluster.Names.ToDictionary(name => name.ToUpperInvariant(), cluster.AddressOf));
        await cluster.StopAsync("s2");
        Assert.Empty((await table.ReadAllAsync(CancellationToken.None)).Members);
    }
}
