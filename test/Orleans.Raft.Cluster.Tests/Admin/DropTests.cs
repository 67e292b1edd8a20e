using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>An operator drops a provider of a silo on disk.</summary>
[Trait("Pace", "Light")]
public sealed class DropTests
{
    private static readonly GrainId Grain = GrainId.Create("entry", "1");

    [Fact]
    [Trait("Remedy", "unregistered: group drop")]
    public async Task A_dropped_provider_gives_its_space_back_and_no_earlier_ETag_matches_under_its_name()
    {
        using var backups = new TemporaryDirectory();
        var isRegistered = true;
        await using var scene = new AdminScene(1, 1, groups: 1, (orleans, _) =>
        {
            orleans.Configure<RaftBackupOptions>(options => options.Directory = backups.Path);
            if (isRegistered)
            {
                orleans.AddRaftGrainStorage("audit", static (RaftGrainStorageOptions options) => options.Groups = 1);
            }
        });
        await scene.StartAsync(0);
        var old = new GrainState<byte[]>(System.Security.Cryptography.RandomNumberGenerator.GetBytes(3 << 20));
        await Audit().WriteStateAsync("s", Grain, old);
        for (var more = 0; more < 6; more++)
        {
            await Audit().WriteStateAsync($"more-{more}", Grain, new GrainState<byte[]>(old.State!));
        }

        await scene.ExpectAsync("backup create --name before");
        await scene.ExpectAsync("group drop audit --yes", 1, "is still registered on s1");

        await RestartAsync(registers: false);
        var before = StateBytes();
        await scene.ExpectAsync("group drop audit", 1, "The last backup that has it is before", input: "no");
        await scene.ExpectAsync("group drop audit", 0, "its data is deleted on s1", input: "yes");
        await scene.ExpectAsync("status --wait 60");
        await scene.ExpectAsync("group drop audit --yes", 1, "There is no family 'audit'");
        await Until.AsyncTrue(() => Task.FromResult(StateBytes()), bytes => bytes < before - (20 << 20));

        await RestartAsync(registers: true);

        // A write without an ETag succeeds only where there is no state.
        await Audit().WriteStateAsync("s", Grain, new GrainState<byte[]>([1]));
        await Assert.ThrowsAnyAsync<InconsistentStateException>(() => Audit().WriteStateAsync("s", Grain, old));

        IGrainStorage Audit() => scene.Silos[0].GetRequiredKeyedService<IGrainStorage>("audit");

        long StateBytes() =>
            new DirectoryInfo(Path.Combine(scene.DirectoryOf(0), "state"))
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Sum(static file => file.Exists ? file.Length : 0);

        async Task RestartAsync(bool registers)
        {
            await scene.Silos.StopTogetherAsync(0);
            isRegistered = registers;
            await scene.Silos.StartAsync(0);
            var remark = registers ? "HEALTHY" : "'orleans-raft group drop audit'";
            await Until.AsyncTrue(
                () => scene.RunAsync(["status"]),
                status => status.Output.Contains(remark, StringComparison.Ordinal)
            );
        }
    }
}
