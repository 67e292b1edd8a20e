using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class RaftClusteringOptionsTests
{
    public static TheoryData<string, Action<RaftClusteringOptions>, string> Wrong =>
        new()
        {
            { "Voters", static options => options.Voters.Clear(), "found 0 voters; expected one to nine" },
            { "Voters", static options => options.Voters = Many(10), "found 10 voters; expected one to nine" },
            { "VoterCount", static options => options.VoterCount = 2, "found 2 with 3 silos in Voters; expected 1, 3" },
            { "VoterCount", static options => options.VoterCount = 5, "found 5 with 3 silos in Voters; expected 1, 3" },
            {
                "Voters",
                static options => options.Voters["s1"] = "nowhere",
                "found s1 → 'nowhere'; expected host:port"
            },
            {
                "Voters",
                static options => options.Voters["s1"] = "host:70000",
                "found s1 → 'host:70000'; expected host:port"
            },
            {
                "Voters",
                static options => options.Voters["s1"] = options.Voters["s2"],
                "found one address for two voters"
            },
            {
                "HeartbeatInterval",
                static options => options.HeartbeatInterval = TimeSpan.FromMilliseconds(9),
                "found 00:00:00.0090000; expected 10 ms or more"
            },
            {
                "ElectionTimeout",
                static options => options.ElectionTimeout = TimeSpan.FromMilliseconds(400),
                "found 00:00:00.4000000; expected five times HeartbeatInterval (00:00:00.1000000)"
            },
            {
                "ElectionTimeout",
                static options => options.ElectionTimeout = TimeSpan.FromMinutes(2),
                "found 00:02:00; expected five times"
            },
            {
                "OperationTimeout",
                static options => options.OperationTimeout = TimeSpan.FromMilliseconds(500),
                "found 00:00:00.5000000; expected ElectionTimeout (00:00:01) to one hour"
            },
            {
                "OperationTimeout",
                static options => options.OperationTimeout = TimeSpan.FromDays(10),
                "found 10.00:00:00; expected ElectionTimeout (00:00:01) to one hour"
            },
            {
                "Voters",
                static options =>
                    options.Voters = new Dictionary<string, string>
                    {
                        ["n1"] = "10.0.0.1:1",
                        ["N1"] = "10.0.0.2:1",
                        ["n2"] = "10.0.0.3:1",
                    },
                "found names that differ in letter case only: n1, N1, n2; expected each voter once"
            },
            {
                "ClientTls",
                static options => options.ServerTls = new(),
                "found not set, although its other half is; expected both or neither"
            },
            {
                "ServerTls",
                static options => options.ClientTls = new(),
                "found not set, although its other half is; expected both or neither"
            },
        };

    [Theory]
    [MemberData(nameof(Wrong))]
    public void A_setting_that_cannot_work_is_named_with_what_was_found_and_what_is_allowed(
        string option,
        Action<RaftClusteringOptions> spoil,
        string message
    )
    {
        var options = Valid();
        new RaftClusteringOptionsValidator(options, "s1", isSilo: true).ValidateConfiguration();
        spoil(options);
        var refused = Assert.Throws<OrleansConfigurationException>(() =>
            new RaftClusteringOptionsValidator(options, "s1", isSilo: true).ValidateConfiguration()
        );
        Assert.StartsWith($"RaftClusteringOptions.{option}: {message}", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("somewhere")]
    [InlineData("11311")]
    [InlineData("10.0.0.5:0")]
    [InlineData("[::1]:99999")]
    public void An_address_to_listen_on_is_one_of_this_machine(string address)
    {
        var options = Valid();
        options.BindAddress = address;
        var refused = Assert.Throws<OrleansConfigurationException>(() =>
            new RaftClusteringOptionsValidator(options, "s1", isSilo: true).ValidateConfiguration()
        );
        Assert.StartsWith(
            $"RaftClusteringOptions.BindAddress: found '{address}'; expected an IP address",
            refused.Message,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("http://10.0.0.1:11311")]
    [InlineData("n2=10.0.0.1:11311")]
    [InlineData(" 10.0.0.1:11311")]
    [InlineData("10.0.0.1 :11311")]
    [InlineData("10.0.0.1:11311/")]
    [InlineData("10.0.0.1:0")]
    [InlineData("10.0.0.1")]
    [InlineData(":11311")]
    [InlineData("some host:11311")]
    [InlineData("user@host:11311")]
    public void An_address_that_can_not_be_dialed_is_refused(string address)
    {
        var options = Valid();
        options.Voters["s1"] = address;
        var refused = Assert.Throws<OrleansConfigurationException>(() =>
            new RaftClusteringOptionsValidator(options, "s1", isSilo: true).ValidateConfiguration()
        );
        Assert.Contains($"s1 → '{address}'; expected host:port", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("silo-0.silos.default.svc.cluster.local:11311")]
    [InlineData("raft_silo_1:11311")]
    [InlineData("[fe80::1%eth0]:11311")]
    [InlineData("::1:11311")]
    [InlineData("Host.:11311")]
    public void An_address_as_containers_and_name_servers_have_it_is_taken(string address)
    {
        var options = Valid();
        options.Voters["s1"] = address;
        new RaftClusteringOptionsValidator(options, "s1", isSilo: true).ValidateConfiguration();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_voter_is_named_by_a_variable_in_capitals_as_well(bool isOwnDictionary)
    {
        var options = Valid();
        options.Voters["S1"] = "10.0.0.9:1";
        if (isOwnDictionary)
        {
            options.Voters = options.Voters.ToDictionary(
                voter => voter.Key.ToUpperInvariant(),
                voter => voter.Value,
                StringComparer.Ordinal
            );
        }

        var settings = VoterOf(options)!.Process;
        Assert.Equal(3, settings.Voters.Count);
        Assert.Equal("10.0.0.9:1", settings.Voters["s1"]);
        Assert.Contains("s1", settings.Voters.Keys);
    }

    [Theory]
    [InlineData(1, null, 1)]
    [InlineData(2, null, 1)]
    [InlineData(4, null, 3)]
    [InlineData(9, null, 5)]
    [InlineData(9, 3, 3)]
    public void As_many_vote_as_the_list_allows_unless_a_count_is_set(int listed, int? count, int expected)
    {
        var options = new RaftClusteringOptions { Voters = Many(listed), VoterCount = count };
        new RaftClusteringOptionsValidator(options, "s1", isSilo: true).ValidateConfiguration();
        Assert.Equal(expected, VoterList.Of(options).Count);
    }

    [Fact]
    public void A_silo_needs_a_name_and_a_client_does_not()
    {
        var refused = Assert.Throws<OrleansConfigurationException>(() =>
            new RaftClusteringOptionsValidator(Valid(), " ", isSilo: true).ValidateConfiguration()
        );
        Assert.StartsWith(
            "RaftClusteringOptions.SiloName: found not set; expected a stable name",
            refused.Message,
            StringComparison.Ordinal
        );
        new RaftClusteringOptionsValidator(Valid(), null, isSilo: false).ValidateConfiguration();
    }

    [Theory]
    [InlineData("127.0.0.1:1", null, "127.0.0.1:1")]
    [InlineData("127.0.1.1:1", null, "127.0.1.1:1")]
    [InlineData("localhost:1", null, "127.0.0.1:1")]
    [InlineData("LOCALHOST:1", null, "127.0.0.1:1")]
    [InlineData("[::1]:1", null, "[::1]:1")]
    [InlineData("10.0.0.1:1", null, "0.0.0.0:1")]
    [InlineData("[fd00::1]:1", null, "[::]:1")]
    [InlineData("10.0.0.1:1", "10.0.0.5:2", "10.0.0.5:2")]
    [InlineData("10.0.0.1:1", "10.0.0.5", "10.0.0.5:1")]
    [InlineData("[fd00::1]:1", "fd00::5", "[fd00::5]:1")]
    [InlineData("[fd00::1]:1", "[fd00::5]:2", "[fd00::5]:2")]
    public void A_voter_listens_in_the_family_of_its_own_address(string own, string? bind, string expected)
    {
        var options = Valid();
        (options.Voters["s1"], options.BindAddress) = (own, bind);
        Assert.Equal(expected, VoterOf(options)!.Listen!.ToString());
    }

    [Fact]
    public void A_voter_with_a_DNS_name_listens_on_IPv6_too_where_the_machine_has_it() =>
        Assert.Equal(
            System.Net.Sockets.Socket.OSSupportsIPv6 ? "[::]:1" : "0.0.0.0:1",
            $"{VoterSettings.Bind(null, "some.host:1")}"
        );

    [Theory]
    [InlineData(null, null, "raft-data/s1")]
    [InlineData(null, "/data", "/data")]
    [InlineData("/votes", "/data", "/votes")]
    public void A_voters_data_is_where_the_silos_other_data_is(string? own, string? others, string expected)
    {
        var options = Valid();
        options.DataDirectory = own;
        Assert.Equal($"{expected}/clustering", VoterOf(options, others)!.Directory);
    }

    [Fact]
    public void A_silo_that_is_not_among_the_voters_has_no_voter() => Assert.Null(VoterOf(Valid(), silo: "s4"));

    [Theory]
    [InlineData("s1", "silo")]
    [InlineData("s2", "s1")]
    public void The_only_voter_begins_its_storage_alone_whatever_name_Orleans_has_for_it(string name, string initial)
    {
        var services = new ServiceCollection();
        services.AddOrleans(silo =>
            silo.UseRaftClustering(
                (RaftClusteringOptions options) => (options.SiloName, options.Voters["s1"]) = (name, "127.0.0.1:11311")
            )
        );
        using var provider = services.BuildServiceProvider();
        Assert.Equal([initial], provider.GetRequiredService<ClusteringVoters>().SeenBy("silo"));
    }

    [Theory]
    [InlineData("""["s1=a:1", "s2=b:2", "s3=c:3"]""", "s1=a:1 s2=b:2 s3=c:3")]
    [InlineData("""["a:1", "b:2", "c:3"]""", "0=a:1 1=b:2 2=c:3")]
    [InlineData("""{ "s1": "a:1" }""", "s1=a:1")]
    [InlineData("\"s1=a:1, s2=b:2, s3=c:3\"", "s1=a:1 s2=b:2 s3=c:3")]
    public void Voters_in_a_settings_file_are_an_object_a_list_or_a_text(string json, string expected)
    {
        var options = Read(json);
        new RaftClusteringOptionsValidator(options, "s1", isSilo: true).ValidateConfiguration();
        Assert.Equal(expected, string.Join(' ', options.Voters.Select(voter => $"{voter.Key}={voter.Value}")));
    }

    [Theory]
    [InlineData("""[{ "s1": "a:1" }]""")]
    [InlineData("""[{ "Name": "s1", "Address": "a:1" }]""")]
    public void A_list_of_objects_is_refused_with_the_form_that_its_items_need(string json)
    {
        var refused = Assert.Throws<OrleansConfigurationException>(() => Read(json));
        Assert.StartsWith("C:Voters:0 is an object; expected", refused.Message, StringComparison.Ordinal);
        Assert.Contains("s1=10.0.0.1:11311", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_list_that_names_a_voter_twice_is_refused()
    {
        var refused = Assert.Throws<OrleansConfigurationException>(() => Read("""["s1=a:1", "S1=b:1", "s3=c:1"]"""));
        Assert.StartsWith("C:Voters:1 names the voter S1 again", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_that_waits_for_voters_named_by_their_places_in_a_list_says_how_to_name_them()
    {
        var settings = ClusteringNodeSettings.From(Read("""["a:1"]"""), new ClusterOptions(), "s1", isSilo: true, "");
        await using var node = new ClusteringNode(settings, opener: null, TimeProvider.System, new LogLines());
        Assert.Contains("name=host:port", node.DescribeWaiting(), StringComparison.Ordinal);
    }

    private static Dictionary<string, string> Many(int voters) =>
        Enumerable.Range(1, voters).ToDictionary(static i => $"s{i}", static i => $"a:{i}");

    private static RaftClusteringOptions Read(string voters)
    {
        using var json = new MemoryStream(
            System.Text.Encoding.UTF8.GetBytes($$"""{ "C": { "Voters": {{voters}} } }""")
        );
        var options = new RaftClusteringOptions();
        RaftClusteringSection.Bind(new ConfigurationBuilder().AddJsonStream(json).Build().GetSection("C"), options);
        return options;
    }

    private static VoterSettings? VoterOf(
        RaftClusteringOptions options,
        string? dataDirectory = null,
        string silo = "s1"
    ) =>
        VoterSettings.From(
            options,
            ClusteringNodeSettings.From(options, new ClusterOptions(), silo, isSilo: true, ""),
            "service",
            dataDirectory,
            TimeSpan.Zero
        );

    private static RaftClusteringOptions Valid() =>
        new()
        {
            Voters =
            {
                ["s1"] = "10.0.0.1:11311",
                ["s2"] = "10.0.0.2:11311",
                ["s3"] = "[fd00::3]:11311",
            },
        };
}
