using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Identity;

/// <summary>
/// The directory of s3 is copied while s3 runs, and the copy is put in its place later
/// (docs/safety/history.md#restored-copies).
/// </summary>
[Trait("Pace", "Waiting")]
[Trait("Verdict", "Safety")]
public sealed class RestoredCopyTests : IAsyncLifetime
{
    private const string Later = "later";
    private const string Twins = "twins";

    private readonly TemporaryDirectory _directory = new();
    private readonly SiloSet _silos;
    private readonly string _console = $"http://127.0.0.1:{SiloSet.FreePorts(1)[0]}";
    private Action<ISiloBuilder> _also = static _ => { };

    public RestoredCopyTests() =>
        _silos = new SiloSet(
            3,
            (orleans, silo) =>
            {
                orleans
                    .AddRaft(options =>
                    {
                        options.InitialSilos = SiloSet.Names(3);
                        options.DataDirectory = Path.Combine(_directory.Path, $"s{silo + 1}");
                        options.RequestTimeout = TimeSpan.FromSeconds(4);
                    })
                    .AddRaftEngine(static engine => engine.SegmentBytes = 1 << 20)
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, static options => options.Groups = 2);
                orleans.Services.AddHealthChecks().AddRaft();
                orleans.AddRaftAdmin(admin =>
                    (admin.Url, admin.Token) = (silo == 0 ? _console : null, AdminScene.Token)
                );
                _also(orleans);
            },
            canRestartFirst: true
        );

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _silos.DisposeAsync();
        _directory.Dispose();
    }

    /// <summary>Copies a directory as a snapshot of its volume would, whether or not its silo runs.</summary>
    internal static async Task CopyAsync(string from, string to)
    {
        // A running silo may delete a file while it is being copied.
        await Until.AsyncTrue(
            async () =>
            {
                if (Directory.Exists(to))
                {
                    Directory.Delete(to, recursive: true);
                }

                using var copy = Process.Start("cp", ["-a", from, to]);
                await copy.WaitForExitAsync();
                return copy.ExitCode;
            },
            static code => code == 0
        );
    }

    [Fact]
    [Trait("Remedy", "copy-irreplaceable: group recover")]
    public async Task The_only_replica_of_a_group_stays_stopped_until_the_operator_accepts_the_loss()
    {
        var isAccepted = false;
        _also = orleans =>
            orleans
                .Configure<RaftOptions>(options => options.ResumeIrreplaceableReplicas = isAccepted)
                .AddRaftGroup<KeyValueMachine>(Later, static options =>
                    (options.Groups, options.ReplicationFactor) = (3, 1)
                )
                .AddRaftGroup<KeyValueMachine>(Twins, static options =>
                    (options.Groups, options.ReplicationFactor) = (3, 2)
                );
        await _silos.StartAsync(0, 1, 2);
        await _silos.BecomeWholeAsync(Later);
        await _silos.BecomeWholeAsync(Twins);
        var index = (await _silos.Management(0).GetGroupsAsync())
            .Single(static group => group is { Name: Later, Leader: "s3" })
            .Index;
        var alone = _silos[0].GetRequiredService<IRaftGroupFactory>().GetGroup(Later, index);
        await SiloSet.SetAsync(alone, "k", "in the copy");
        await Until.AsyncTrue(() => CheckAsync("raft-ready"), static ready => ready.Status is HealthStatus.Healthy);
        await CopyAsync(Path.Combine(_directory.Path, "s3"), Path.Combine(_directory.Path, "copy"));
        await SiloSet.SetAsync(alone, "k", "lost");
        var pairs = Array.ConvertAll([0, 1, 2], one =>
            _silos[0].GetRequiredService<IRaftGroupFactory>().GetGroup(Twins, one)
        );
        await Task.WhenAll(pairs.Select(static pair => SiloSet.SetAsync(pair, "k", "on both")));

        // Only other silos can tell that a copy lacks something, and that write has sent them no message.
        await SetAsync(2, "seen by all");
        await WaitUntilCaughtUpAsync();
        await _silos.StopAsync(2);
        await RestoreAsync();

        await _silos.StartAsync(2);
        await Until.AsyncTrue(
            () => CheckAsync("raft"),
            static live =>
                live.Description!.Contains("ResumeIrreplaceableReplicas", StringComparison.Ordinal)
                && !live.Description.Contains("are replaced as soon as", StringComparison.Ordinal)
        );
        Assert.Equal(HealthStatus.Degraded, (await CheckAsync("raft")).Status);
        await Assert.ThrowsAnyAsync<RaftException>(() => SiloSet.GetAsync(alone, "k"));

        // The groups of two lose nothing.
        var person = new Operator(_console);
        var advice = Remedies.CopyIrreplaceable();
        var message = (await person.FindAsync("not-ready", advice.Clause)).Text("message");
        var named = pairs.Select(static pair => $"{pair.Id}").Where(message.Contains).ToArray();
        Assert.Equal(2, named.Length);
        foreach (var group in named)
        {
            // The command asks to be repeated while the group's leader has not stepped down.
            var line = Operator.CommandIn(advice.FindCommands(), "group recover", ("GROUP", group));
            await Until.AsyncTrue(() => person.RunAsync(line), static run => run.Code == 0);
        }

        Assert.Equal(["on both"], (await Task.WhenAll(pairs.Select(GetAsync))).Distinct());

        await _silos.StopAsync(2);
        isAccepted = true;
        await _silos.StartAsync(2);
        Assert.Equal("in the copy", await GetAsync(alone));
        await Until.AsyncTrue(() => CheckAsync("raft-ready"), static ready => ready.Status is HealthStatus.Healthy);
    }

    private static Task<string> GetAsync(IRaftGroup group) =>
        Until.AsyncTrue(() => SiloSet.GetAsync(group, "k"), static _ => true);

    private Task<string> SetAsync(int silo, string value) =>
        Until.AsyncTrue(() => SiloSet.SetAsync(_silos.Group(silo), "k", value), static _ => true);

    private Task RestoreAsync() =>
        CopyAsync(Path.Combine(_directory.Path, "copy"), Path.Combine(_directory.Path, "s3"));

    // Until s2 has seen s3's log as far as it is durable.
    private Task WaitUntilCaughtUpAsync()
    {
        var (peer, seen) = (
            _silos[1].GetRequiredService<LocalRaft>().Opened,
            _silos[0].GetRequiredService<LocalRaft>().Opened
        );
        var log = _silos[2].GetRequiredService<LocalRaft>().Opened.Shared.Store;
        var durable = log.DurableSequence;
        return Until.AsyncTrue(
            () =>
                Task.FromResult(
                    peer.Channels.RestoredCopies.HighWaterMarks.Concat(seen.Channels.RestoredCopies.HighWaterMarks)
                ),
            marks => marks.Count(mark => mark.Store == log.Identity && mark.Sequence >= durable) == 2
        );
    }

    private async Task<HealthReportEntry> CheckAsync(string name) =>
        (await _silos[2].GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries[name];
}
