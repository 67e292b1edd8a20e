using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.EventSourcing.StateStorage;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Runtime;
using Orleans.Storage;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>Follows what a move prints, word for word, until the move has ended and the grains have their states.</summary>
[Trait("Pace", "Waiting")]
public sealed partial class MoveRemedyTests
{
    private const string FetchOne = "move fetch --grain GRAIN --name NAME";
    private const string Profile = "profile";

    private static readonly string[] Users = ["moved-profile/user-1", "moved-profile/user-2", "moved-profile/user-3"];

    [Fact]
    public void Every_command_and_flag_that_a_move_prints_is_followed_here()
    {
        string[] folders = ["src/Orleans.Raft.Storage/Features/Migration", "src/Orleans.Raft.Migration"];
        var printed = folders
            .SelectMany(static one =>
                Directory.EnumerateFiles(Path.Combine(Programs.Repository, one), "*.cs", SearchOption.AllDirectories)
            )
            .SelectMany(static file => Printed().Matches(File.ReadAllText(file)))
            .Select(static match => match.Groups["words"].Value)
            .ToHashSet();
        var followed = File.ReadAllText(
            Path.Combine(Programs.Repository, "test/Orleans.Raft.Cluster.Tests/Moves/MoveRemedyTests.cs")
        );
        Assert.Contains(FetchOne, printed);
        Assert.All(printed, words =>
            Assert.Matches($"""(FollowAsync\(.*,|InsistAsync\(.*,|FetchOne =) "{words}["]""", followed)
        );
    }

    [SkippableFact]
    public async Task A_row_is_skipped_only_if_another_provider_is_seen_to_serve_it()
    {
        const string Grain = "many-names/a";
        await using var redis = await DatabaseServer.StartAsync("redis");
        var forwards = new Dictionary<string, string> { ["same"] = "shop", ["stale"] = "other" };
        await using var scene = new MoveScene(orleans =>
        {
            AddRedis(orleans, "other", redis);
            AddRedis(orleans, "beside", redis);
            orleans.AddMemoryGrainStorage("empty");
            foreach (var (name, target) in forwards)
            {
                orleans.Services.AddKeyedSingleton(name, (services, _) => Storage(services, target));
            }

            orleans
                .Services.AddKeyedSingleton<IGrainStorage>("caching", static (services, _) =>
                    new CachingStorage(Storage(services, "shop"))
                )
                .AddKeyedSingleton<IGrainStorage>("boxing", static (services, _) =>
                    new BoxingStorage(Storage(services, "shop"))
                );
        });
        await scene.DeployAsync();
        foreach (var name in (string[])["same", "beside", "empty", "missing", "stale"])
        {
            await scene.PutAsync("other", Grain, name, name);
        }

        await scene.PutAsync("empty", Grain, "twice", "first");
        await scene.PutAsync("same", Grain, "twice", "second");
        await scene.PutAsync("caching", Grain, "caching", "caching");
        await scene.PutAsync("boxing", Grain, "boxing", "boxing");
        var printed = await scene.RunAsync("move rehearse", 1, "4 states failed the check. 3 states can be moved");
        Assert.Contains("'empty', which does not have the state", printed, StringComparison.Ordinal);
        Assert.Contains("let 'missing' forward to that provider", printed, StringComparison.Ordinal);
        Assert.Contains("'stale', which is a second name of 'other'", printed, StringComparison.Ordinal);

        await scene.RunAsync("move start");
        Assert.DoesNotContain(
            "can be finished",
            await scene.AwaitStatusAsync("has not registered"),
            StringComparison.Ordinal
        );
        await scene.FollowAsync(await scene.RunAsync("move finish", 1), "move status");
        scene.LeaveOut(printed, "empty");
        scene.DeclareClass<Basket>(printed, "boxing");
        forwards["missing"] = forwards["stale"] = "shop";
        await scene.DeployAsync();
        await scene.RunAsync("move rehearse", 0, "1 belong to other providers");
        await scene.FinishAsync();

        scene.Declare = static _ => null;
        await scene.DeployAsync();
        await Assert.AllAsync(["same", "caching", "boxing", "beside", "missing", "stale"], async name =>
            Assert.Equal(name, await scene.TextsAsync(name, name, Grain))
        );
        Assert.Equal("-", await scene.TextsAsync("shop", "beside", Grain));
        Assert.Equal("second", await scene.TextsAsync("same", "twice", Grain));
    }

    [SkippableFact]
    public async Task No_row_of_PostgreSQL_is_copied_twice_or_under_a_guessed_id()
    {
        await using var server = await DatabaseServer.StartAsync("postgresql");
        await using var scene = new MoveScene(orleans =>
            orleans
                .AddAdoNetGrainStorage("default-hash", options =>
                    (options.Invariant, options.ConnectionString) = ("Npgsql", server.Connection)
                )
                .AddAdoNetGrainStorage("other", options =>
                {
                    (options.Invariant, options.ConnectionString) = ("Npgsql", server.Connection);
                    options.UseOrleans3CompatibleHasher();
                })
        );
        await scene.DeployAsync();
        var holder = Holder().GetGrainId();
        await Task.WhenAll(Users.Select(user => scene.PutAsync("other", user, Profile, "old")));
        await scene.PutAsync<Tag>("other", holder, "held", new PriceTag { Cents = 7 });
        await scene.PutAsync("other", "moved-guest/gil", "badge", "guest");
        await scene.PutAsync("other", "moved-guest/gil", "made", "made");
        await scene.PutAsync("default-hash", "moved-profile/unreachable", Profile, "lost long ago");

        var printed = await scene.RunAsync("move rehearse", 1, "7 states failed");
        scene.LeaveOut(printed, Profile);
        scene.KeepKeys(printed, "moved-profile");
        scene.Rules.Add(static move => move.WithKeys("moved-guest", static key => key));
        scene.DeclareClass<Tag>(printed, "made", GrainType.Create("moved-guest"));
        Assert.Equal("moved-guest", scene.ChooseOwners(printed, "badge", static _ => true));
        scene.Rules.Add(static move => move.WithOwners("moved-profile", "badge", static _ => true));

        // The example in the message is no type of this application's grains, and neither is a mistyped one.
        scene.DeclareClass<Tag>(printed, "held");
        scene.Rules.Add(static move => move.WithState<Tag>("moved-gust", "typo"));
        await scene.DeployAsync();
        await scene.RunAsync("move rehearse", 1, "'holder`1[[int]]', but no silo has such a grain");
        scene.Rules.RemoveAt(scene.Rules.Count - 2);
        scene.DeclareClass<PriceTag>(printed, "held", holder.Type);
        await scene.DeployAsync();
        await scene.PutAsync("other", "moved-guest/gil", "typo", "typo");
        await scene.RunAsync("move rehearse", 1, "'moved-gust', but no silo has such a grain");
        await scene.PutAsync("other", "moved-guest/gil", "typo", null);

        // The rules give the badge two owners.
        scene.KeepKeys(await scene.RunAsync("move rehearse", 1), $"{holder.Type}");
        var refusal = await scene.RunAsync("move start", 1, "would share its row");
        scene.ChooseOwners(refusal, "badge", static grain => $"{grain.Type}" is "moved-guest");
        scene.Rules.Add(static move => move.WithOwners("moved-profile", "badge", static _ => false));

        // A listing of the team's own has a second key for a row.
        scene.Declare = static options =>
            options.MoveFrom("other", static (context, token) =>
                context.ListStatesAsync("other", token).Append(new(GrainId.Parse("moved-profile/0+user-1"), Profile))
            );
        await scene.DeployAsync();
        await scene.RunAsync("move rehearse", 1, "would share its row");
        scene.ChooseOwners(await scene.RunAsync("move start", 1), Profile, static grain =>
            $"{grain.Key}" is not ['0', ..]
        );
        await scene.DeployAsync();
        await scene.RunAsync("move rehearse", 0, "6 states can be moved");
        await scene.StartAsync();
        await scene.PutAsync("shop", Users[0], Profile, "new");
        await scene.CatchUpAsync();
        await scene.RunAsync("move repair", 0, "version of 0 states");
        await scene.AwaitStatusAsync("can be finished");
        await scene.RunAsync("move finish", 1, "The listing is the application's own");
        await scene.InsistAsync("move finish", "--allow-unlisted");
        Assert.Equal("new old old", await scene.TextsAsync("shop", Profile, Users));
        Assert.Equal("new old old", await scene.TextsAsync("other", Profile, Users));
        Assert.Equal("guest -", await scene.TextsAsync("shop", "badge", "moved-guest/gil", "moved-profile/gil"));
        Assert.Equal("made", await scene.TextsAsync("shop", "made", "moved-guest/gil"));
        Assert.Equal(7, Assert.IsType<PriceTag>(await Holder().GetAsync()).Cents);

        IHolderGrain<Tag> Holder() =>
            scene.Services.GetRequiredService<IGrainFactory>().GetGrain<IHolderGrain<Tag>>("hal");
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task A_generic_event_sourced_grain_gets_its_row_of_PostgreSQL_under_the_name_that_it_reads()
    {
        await using var server = await DatabaseServer.StartAsync("postgresql");
        await using var scene = new MoveScene(orleans =>
            MoveListingTests.AddOther(
                orleans.AddStateStorageBasedLogConsistencyProvider("StateStorage"),
                server.Kind,
                server.Connection
            )
        );
        await scene.DeployAsync();
        await Tally<Tag>().AddAsync(1);

        // The name of this one's row lacks the assembly of the outer type argument.
        await Tally<LinkedList<Tag>>().AddAsync(2);
        var printed = await scene.RunAsync("move rehearse", 1, "1 state failed the check. 1 state can be moved");
        var name = UndeclaredName().Match(printed).Groups[1].Value;
        Declare($"{Tally<int>().GetGrainId().Type}");
        await scene.DeployAsync();
        await scene.RunAsync("move rehearse", 1, "but no silo has such a grain");

        scene.Rules.Clear();
        Declare($"{Tally<LinkedList<Tag>>().GetGrainId().Type}");
        await scene.DeployAsync();
        await scene.StartAsync();
        await scene.FinishAsync();
        Assert.Equal((1, 2), (await Tally<Tag>().AddAsync(0), await Tally<LinkedList<Tag>>().AddAsync(0)));

        void Declare(string type) =>
            scene.Rules.Add(move => move.WithState<GrainStateWithMetaData<SumState>>(type, name));

        ITallyGrain<T> Tally<T>() => scene.Services.GetRequiredService<IGrainFactory>().GetGrain<ITallyGrain<T>>("sum");
    }

    [SkippableFact]
    public async Task The_way_back_ends_in_spite_of_purged_states_and_dropped_classes()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var scene = new MoveScene(orleans => AddRedis(orleans, "other", redis));
        scene.Options = static options => options.ClearedStateRetention = TimeSpan.FromSeconds(1);
        await scene.DeployAsync();
        await Task.WhenAll(Users.Select(user => scene.PutAsync("other", user, Profile, "old")));
        await scene.StartAsync();
        await scene.FinishAsync();
        scene.Declare = static _ => null;
        await scene.DeployAsync();
        foreach (var name in (string[])["left", "cleared", "declared", "lost"])
        {
            await scene.PutAsync("shop", $"dropped-{name}/a", name, name);
        }

        await Task.WhenAll(Users.Select(user => scene.PutAsync("shop", user, Profile, null)));
        await Assert.AllAsync(Users, user =>
            Until.AsyncTrue(
                () => scene.ReadAsync<Tag>("shop", GrainId.Parse(user), Profile),
                static one => one.ETag is null
            )
        );

        scene.Declare = static options => options.MoveTo("other");
        await scene.DeployAsync();
        var printed = await scene.RunAsync("move rehearse", 1, "7 states failed");
        await scene.FollowAsync(printed, FetchOne, state: (Users[0], Profile));
        await scene.FollowAsync(printed, "move repair --force");
        Assert.Equal("old - -", await scene.TextsAsync("other", Profile, Users));

        // The same remedy works after the start.
        await scene.PutAsync("other", Users[1], Profile, "old");
        await scene.RunAsync("move start");
        var status = await scene.AwaitStatusAsync("has had states that Raft lacks");
        Assert.DoesNotContain("can be finished", status, StringComparison.Ordinal);
        printed = await scene.FollowAsync(status, "move compare", 1);
        await scene.RunAsync("move repair", 1);
        Assert.Equal("old old -", await scene.TextsAsync("other", Profile, Users));
        await scene.FollowAsync(printed, "move repair --force", 1);
        await scene.RunAsync("move finish", 1, "--accept-loss 4");

        scene.LeaveOut(status, "left");
        scene.DeclareClass<Tag>(status, "declared");
        await scene.DeployAsync();
        await scene.RunAsync("state clear dropped-cleared a");
        await Until.AsyncTrue(() => scene.Move.GetStatusAsync(), static now => now.Pending == 1);
        await scene.RunAsync("move finish", 1, "--accept-loss 1");
        await scene.InsistAsync("move finish", "--accept-loss");
        Assert.Equal(RaftMovePhase.InOther, (await scene.Move.GetStatusAsync()).Phase);
        Assert.Equal("old - -", await scene.TextsAsync("shop", Profile, Users));
        Assert.Equal("declared", await scene.TextsAsync("other", "declared", "dropped-declared/a"));

        // A state that was given up is not taken for one that the other storage has.
        scene.DeclareClass<Tag>(status, "lost");
        await scene.DeployAsync();
        await scene.PutAsync("shop", Users[2], Profile, "only there");
        await scene.RunAsync("move resume");
        printed = await scene.RunAsync("move compare", 1, "'other' lacks the state");

        // No repair, however often it is repeated, clears what the other storage has got while it served.
        await scene.RunAsync("move repair --force", 0, "version of 1 state");
        await scene.RunAsync("move repair --force");
        await scene.FollowAsync(printed, FetchOne, state: (Users[2], Profile));
        await scene.FinishAsync();
        Assert.Equal("old - only there", await scene.TextsAsync("other", Profile, Users));
        Assert.Equal("lost", await scene.TextsAsync("other", "lost", "dropped-lost/a"));
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task A_move_in_ends_after_each_fault_of_the_classes_the_listing_and_the_old_storage()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var client = await ConnectionMultiplexer.ConnectAsync(redis.Connection);
        await using var scene = new MoveScene(orleans => AddRedis(orleans, "other", redis));
        var (wallet, unlisted) = (GrainId.Parse("wallet/a"), "");
        scene.Declare = options =>
            options
                .MoveFrom("other", (context, token) =>
                    context.ListStatesAsync("other", token).Where(id => $"{id.GrainId}" != unlisted)
                )
                .WithState<RedisMoveTests.Wallet>("wallet", "w");
        scene.Options = static options => options.MaxStateSize = 500;
        await scene.DeployAsync();
        await Task.WhenAll(Users.Select(user => scene.PutAsync("other", user, Profile, "old")));
        await scene.PutAsync("other", "moved-guest/large", "badge", new('x', 1000));
        await scene.PutAsync("other", wallet, "w", new RedisMoveTests.Wallet { Credit = 1 });
        var printed = await scene.RunAsync("move rehearse", 1, "Raise RaftGrainStorageOptions.MaxStateSize");
        var member = LostMember().Match(printed).Groups[1].Value;
        scene.Options = options => options.TransientMembers.Add(member);
        await scene.DeployAsync();
        await scene.StartAsync();

        // Another program writes.
        await Task.WhenAll(Users[..2].Select(user => scene.PutAsync("other", user, Profile, "foreign")));
        printed = await scene.FollowAsync(await scene.RunAsync("move back", 1), "move compare", 1);
        await scene.FollowAsync(printed, FetchOne, state: (Users[0], Profile));
        await scene.FollowAsync(printed, "move repair");
        await scene.CatchUpAsync();
        Assert.Equal("foreign old old", await scene.TextsAsync("other", Profile, Users));

        // The old storage loses the marker, once before it takes over and once after.
        await LoseMarkerAsync();
        await scene.DeployAsync();
        await scene.FollowAsync(await scene.RunAsync("move back", 1), "move start");
        await scene.CatchUpAsync();
        await scene.RunAsync("move back");
        await scene.PutAsync("other", Users[1], Profile, "newer");
        await LoseMarkerAsync();
        await scene.FollowAsync(await scene.AwaitStatusAsync("has lost the marker"), "move resume");
        printed = await scene.AwaitStatusAsync("may have newer versions");
        await scene.FollowAsync(printed, FetchOne, state: (Users[1], Profile));
        await scene.PutAsync("other", Users[2], Profile, "wrong");
        await scene.InsistAsync("move repair", "--force");

        // A row is damaged while its state is pending.
        await client.GetDatabase().HashSetAsync(KeyOf($"{Users[2]}/{Profile}"), "data", "{");
        await scene.PutAsync("shop", Users[2], Profile, "given up");
        await scene.InsistAsync("move back", "--accept-loss");
        await client.GetDatabase().KeyDeleteAsync(KeyOf($"{Users[2]}/{Profile}"));
        await scene.FollowAsync(await scene.RunAsync("move start", 1), "move discard");
        await scene.StartAsync();

        // The cluster is lost, and the next one has a listing that lacks a state.
        unlisted = Users[0];
        await scene.DeployAsync(losesData: true);
        await scene.FollowAsync(await scene.RunAsync("move start", 1), "move back");
        await scene.StartAsync();
        Assert.Equal("foreign", await scene.TextsAsync("shop", Profile, Users[0]));
        await scene.RunAsync("move status", 0, "Correct it, and then finish");
        await scene.InsistAsync("move finish", "--allow-unlisted");

        await scene.PutAsync("other", "moved-profile/last", Profile, "last");
        await scene.FollowAsync(
            await scene.RunAsync("move compare", 1),
            FetchOne,
            state: ("moved-profile/last", Profile)
        );
        await scene.InsistAsync("move fetch", "--force");
        Assert.Equal("foreign newer - last", await scene.TextsAsync("shop", Profile, [.. Users, "moved-profile/last"]));

        string KeyOf(string state) =>
            $"{scene.Services.GetRequiredService<Microsoft.Extensions.Options.IOptions<ClusterOptions>>().Value.ServiceId}/state/{state}";

        async Task LoseMarkerAsync() =>
            Assert.True(await client.GetDatabase().KeyDeleteAsync(KeyOf("OrleansRaftMove/of-shop/OrleansRaftMove")));
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task Moves_with_PostgreSQL_end_after_skipped_keys_and_shared_rows()
    {
        string[] twins = ["moved-profile/7", "moved-profile/007"];
        await using var server = await DatabaseServer.StartAsync("postgresql");
        await using var scene = new MoveScene(orleans =>
            MoveListingTests.AddOther(orleans, server.Kind, server.Connection)
        );

        // With the wrong direction, the old storage has the only copy.
        scene.Declare = static options => options.MoveTo("other");
        await scene.DeployAsync();
        await scene.PutAsync("other", "moved-profile/42", Profile, "only");
        Assert.DoesNotContain("--force", await scene.RunAsync("move rehearse", 1), StringComparison.Ordinal);
        await scene.RunAsync("move repair --force", 1, "Only 'other' has this state");

        scene.Declare = static options => options.MoveFrom("other");
        await scene.DeployAsync();
        await scene.StartAsync();
        var status = await scene.RunAsync("move status", 0, "Solve the problems");
        scene.KeepKeys(await scene.FollowAsync(status, "move rehearse", 1), "moved-profile");
        await scene.DeployAsync();
        await scene.FollowAsync(status, "move rehearse");
        await scene.AwaitStatusAsync("can be finished");
        await scene.FollowAsync(status, "move finish");
        Assert.Equal("only", await scene.TextsAsync("shop", Profile, "moved-profile/42"));

        scene.Declare = static options => options.MoveTo("other");
        await scene.DeployAsync();
        await Task.WhenAll(twins.Select(grain => scene.PutAsync("shop", grain, Profile, grain)));
        await scene.StartAsync();
        await scene.FollowAsync(await scene.RunAsync("move repair", 1, "share a row"), "move back");
        Assert.Equal(string.Join(' ', twins), await scene.TextsAsync("shop", Profile, twins));
        await scene.StartAsync();
        await scene.InsistAsync("move finish", "--accept-loss");
        Assert.Equal("only", await scene.TextsAsync("shop", Profile, "moved-profile/42"));
    }

    private static void AddRedis(ISiloBuilder orleans, string name, DatabaseServer redis) =>
        orleans.AddRedisGrainStorage(name, options =>
            options.ConfigurationOptions = ConfigurationOptions.Parse($"{redis.Connection},asyncTimeout=60000")
        );

    private static IGrainStorage Storage(IServiceProvider services, string name) =>
        services.GetRequiredKeyedService<IGrainStorage>(name);

    [GeneratedRegex("""['"]orleans-raft (?<words>move [^'"]+)['"]| (?<words>--(?!grain|name)[a-z-]+)""")]
    private static partial Regex Printed();

    [GeneratedRegex(@"would lose or change (\S+)\. ")]
    private static partial Regex LostMember();

    [GeneratedRegex("""WithState<TState>\("TYPE", "([^"]+)"\)""")]
    private static partial Regex UndeclaredName();

    /// <summary>Answers from memory what it has written, and reads the rest outside of its caller's context.</summary>
    private sealed class CachingStorage(IGrainStorage inner) : IGrainStorage
    {
        private readonly ConcurrentDictionary<GrainId, object?> _written = new();

        public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            if (_written.TryGetValue(grainId, out var state))
            {
                (grainState.State, grainState.RecordExists) = ((T)state!, true);
                return Task.CompletedTask;
            }

            using var _ = ExecutionContext.SuppressFlow();
            return Task.Run(() => inner.ReadStateAsync(stateName, grainId, grainState));
        }

        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            _written[grainId] = grainState.State;
            return inner.WriteStateAsync(stateName, grainId, grainState);
        }

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            throw new NotSupportedException();
    }

    /// <summary>Stores the text of a tag in a class of its own.</summary>
    private sealed class BoxingStorage(IGrainStorage inner) : IGrainStorage
    {
        public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            var stored = new GrainState<Basket>(new());
            await inner.ReadStateAsync(stateName, grainId, stored);
            grainState.State = (T)(object)new Tag { Text = stored.State?.Items.FirstOrDefault() };
            grainState.RecordExists = stored.RecordExists;
        }

        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            inner.WriteStateAsync(
                stateName,
                grainId,
                new GrainState<Basket>(new() { Items = { ((Tag)(object)grainState.State!).Text! } })
            );

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            throw new NotSupportedException();
    }
}
