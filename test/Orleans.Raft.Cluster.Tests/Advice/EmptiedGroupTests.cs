using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>Groups lose their only replica, and continue empty (docs/safety/history.md#emptied-groups).</summary>
[Trait("Pace", "Waiting")]
public sealed class EmptiedGroupTests
{
    private static readonly int[] Keys = [.. Enumerable.Range(0, 30)];

    [Fact]
    [Trait("Remedy", "group-emptied: restore")]
    [Trait("Remedy", "group-emptied: group recover")]
    public async Task They_serve_nothing_until_they_are_restored_or_given_up_and_other_groups_keep_their_writes()
    {
        using var backups = new TemporaryDirectory();
        await using var scene = new AdminScene(3, founders: 3, groups: 1, (orleans, _) =>
            orleans
                .AddRaft(static raft => raft.ReplacementDelay = TimeSpan.FromSeconds(1))
                .AddRaftGrainStorage("kept", Single)
                .AddRaftGrainStorage("spare", Single)
                .Configure<RaftBackupOptions>(options => options.Directory = backups.Path)
        );
        await scene.StartAsync(0, 1, 2);
        var person = new Operator(scene.Url(0));
        await Task.WhenAll(Keys.SelectMany(key => (Task[])[SetAsync("kept", key, 1), SetAsync("spare", key, 1)]));
        await Task.WhenAll(
            Keys.Select(key => Storage("kept").WriteStateAsync("count", GoneOf(key), new GrainState<int>(1)))
        );
        await scene.ExpectAsync("backup create --name nightly");
        await scene.ExpectAsync("erase --prefix gone/ --yes");
        await Task.WhenAll(Keys.Select(key => SetAsync("kept", key, 2)));

        await scene.Silos.StopAsync(2);
        Directory.Delete(scene.DirectoryOf(2), recursive: true);
        await scene.Silos.StartAsync(2);
        await Until.AsyncTrue(
            () => person.RunAsync("group recover"),
            static run => run.Output.Split("EMPTY").Length == 3
        );

        // These reads wait for a leader, and get one that has no states.
        var waiting = Task.WhenAll(Keys.Select(FindAsync));
        await scene.ExpectAsync("group recover --all --yes");
        var found = await waiting;
        Safety.Check(() => Assert.Equal([null, 2], found.Distinct().Order()));

        var emptied = await person.FindAsync("group-emptied", "2 groups");
        var refusals = await Task.WhenAll(Keys.Select(key => Record.ExceptionAsync(() => GetAsync("kept", key))));
        var lost = Keys.Where(key => refusals[key] is not null).ToArray();
        Safety.Check(() => Assert.InRange(lost.Length, 1, Keys.Length - 1));
        var write = await Assert.ThrowsAsync<RaftUnavailableException>(() =>
            Storage("kept").WriteStateAsync("count", IdOf(lost[0]), new GrainState<int>(9))
        );
        Assert.Contains("orleans-raft restore", write.Message, StringComparison.Ordinal);

        var restore = Operator.CommandIn(emptied, "restore", ("BACKUP", "nightly"));
        await person.ExpectAsync($"{restore} --skip spare", 0, $"{lost.Length} states");
        var counts = await Task.WhenAll(Keys.Select(key => GetAsync("kept", key)));
        Safety.Check(() => Assert.Equal(Keys.Select(key => lost.Contains(key) ? 1 : 2), counts));
        var erased = await scene.ExpectAsync("state list --prefix gone/ --provider kept --json");
        Safety.Check(() => Assert.Empty(erased.Json.Items("states")));

        await person.FollowAsync(await person.FindAsync("group-emptied", "1 group "), "group recover");
        await person.AwaitAsync(static status => status.Text("verdict") != "unavailable");
        Assert.Equal([0, 1], (await Task.WhenAll(Keys.Select(key => GetAsync("spare", key)))).Distinct().Order());
        await person.ExpectAsync(restore, 1, "only be restored into an empty cluster");

        static void Single(RaftGrainStorageOptions options) => (options.Groups, options.ReplicationFactor) = (3, 1);

        static GrainId IdOf(int key) => GrainId.Create("visits", $"{key}");

        static GrainId GoneOf(int key) => GrainId.Create("visits", $"gone/{key}");

        IGrainStorage Storage(string name) => scene.Silos[0].GetRequiredKeyedService<IGrainStorage>(name);

        async Task<int> GetAsync(string name, int key)
        {
            var state = new GrainState<int>();
            await Storage(name).ReadStateAsync("count", IdOf(key), state);
            return state.State;
        }

        async Task<int?> FindAsync(int key)
        {
            try
            {
                return await GetAsync("kept", key);
            }
            catch (RaftUnavailableException)
            {
                return null;
            }
        }

        async Task SetAsync(string name, int key, int count)
        {
            var state = new GrainState<int>();
            await Storage(name).ReadStateAsync("count", IdOf(key), state);
            state.State = count;
            await Storage(name).WriteStateAsync("count", IdOf(key), state);
        }
    }
}
