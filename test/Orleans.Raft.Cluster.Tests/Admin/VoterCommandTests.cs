using ClusteringSilo;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The tool against silos that hold the membership table: one voter and two spares.</summary>
[Trait("Pace", "Waiting")]
public sealed class VoterCommandTests : IAsyncLifetime, IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int[] _ports = SiloSet.FreePorts(10);
    private IHost[] _hosts = [];

    private string Url => $"http://127.0.0.1:{_ports[9]}/ops";

    public Task InitializeAsync()
    {
        var voters = Enumerable.Range(0, 3).ToDictionary(static i => $"s{i + 1}", i => $"127.0.0.1:{_ports[6 + i]}");
        _hosts = [.. Enumerable.Range(0, 3).Select(silo => Build(silo, voters))];
        return Task.WhenAll(_hosts.Select(static host => host.StartAsync()));
    }

    public Task DisposeAsync() => Task.WhenAll(_hosts.Select(static host => host.StopAsync()));

    public void Dispose()
    {
        Array.ForEach(_hosts, static host => host.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public async Task Spares_are_listed_and_take_a_vote_by_name_or_when_a_voter_is_removed()
    {
        await ExpectAsync("voter list", @"s1 +voter .*\ns2 +spare +127.*\ns3 +spare +127");
        await ExpectAsync("status --wait 60", "HEALTHY");
        await ExpectAsync("voter replace s1 s3 --yes", "s3 votes instead of s1");

        // A silo whose vote an operator has taken is the last choice.
        await ExpectAsync("voter list", @"s3 +voter .*\ns2 +spare +127.*\ns1 +spare +127");
        await ExpectAsync("silo remove s3 --yes", "can be shut down for good");
        await ExpectAsync("voter list", @"s2 +voter");
    }

    private IHost Build(int silo, Dictionary<string, string> voters) =>
        SiloHost.Build(
            new SiloArguments(
                $"s{silo + 1}",
                _ports[silo],
                _ports[3 + silo],
                Path.Combine(_directory.Path, $"{silo}"),
                voters
            ),
            static _ => { },
            static clustering => clustering.VoterCount = 1,
            orleans =>
            {
                orleans
                    .AddRaft(raft => raft.DataDirectory = Path.Combine(_directory.Path, $"{silo}"))
                    .AddRaftGrainStorage("shop", static (RaftGrainStorageOptions storage) =>
                        (storage.Groups, storage.ReplicationFactor) = (1, 1)
                    );
                if (silo == 0)
                {
                    orleans.AddRaftAdmin(admin => (admin.Url, admin.Token) = (Url, AdminScene.Token));
                }
            }
        );

    private Task<string> ExpectAsync(string line, string pattern) =>
        Until.AsyncTrue(
            async () =>
            {
                using var output = new StringWriter { NewLine = "\n" };
                await CommandLine
                    .RunAsync(
                        [.. line.Split(' '), "--url", Url, "--token", AdminScene.Token],
                        TextReader.Null,
                        output,
                        output
                    )
                    .WaitAsync(TimeSpan.FromSeconds(90));
                return output.ToString();
            },
            text => System.Text.RegularExpressions.Regex.IsMatch(text, pattern)
        );
}
