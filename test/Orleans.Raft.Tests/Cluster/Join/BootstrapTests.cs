using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class BootstrapTests
{
    private static readonly string[] Names = ["s1", "s2", "s3"];
    private readonly Dictionary<string, Silo> _silos = [];

    public BootstrapTests()
    {
        foreach (var name in Names)
        {
            Add(name, Names);
        }
    }

    [Fact]
    public async Task The_first_silo_writes_the_genesis_when_all_have_answered_fresh_and_the_others_copy_it()
    {
        Assert.Contains("s1", (await _silos["s2"].AskAsync()).WaitsFor, StringComparison.Ordinal);
        var first = await _silos["s1"].JoinAsync();
        Assert.True(first.IsNew);
        var second = await _silos["s2"].JoinAsync();
        Assert.False(second.IsNew);
        Assert.Equal(first.Genesis!.Incarnation, second.Genesis!.Incarnation);
        Assert.True(_silos["s2"].IsFounder(second.Genesis));
    }

    [Theory]
    [InlineData("s2")]
    [InlineData("s3")]
    public async Task Nothing_is_born_while_one_initial_silo_does_not_answer(string absent)
    {
        _silos[absent].IsUp = false;
        var outcome = await _silos["s1"].AskAsync();
        Assert.Null(outcome.Genesis);
        Assert.Contains(absent, outcome.WaitsFor, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Two_of_three_that_lost_their_disks_never_make_a_second_history()
    {
        await JoinAllAsync();
        Wipe("s1");
        Wipe("s2");

        // With the third cut off they wait; with it back they find the genesis and see that they are no founders of it
        // any more.
        _silos["s3"].IsUp = false;
        Assert.Null((await _silos["s1"].AskAsync()).Genesis);
        Assert.Null((await _silos["s2"].AskAsync()).Genesis);
        _silos["s3"].IsUp = true;
        foreach (var wiped in (string[])["s1", "s2"])
        {
            var outcome = await _silos[wiped].AskAsync();
            Assert.False(outcome.IsNew);
            Assert.Equal(_silos["s3"].Genesis!.Incarnation, outcome.Genesis!.Incarnation);
            Assert.False(_silos[wiped].IsFounder(outcome.Genesis));
        }
    }

    [Fact]
    public async Task The_first_silo_wiped_right_after_the_birth_does_not_write_another_genesis()
    {
        await _silos["s1"].JoinAsync();
        await _silos["s2"].JoinAsync();
        Wipe("s1");
        var outcome = await _silos["s1"].AskAsync();
        Assert.False(outcome.IsNew);
        Assert.False(_silos["s1"].IsFounder(outcome.Genesis!));

        // The third, which had not copied it yet, is a founder all the same and makes a majority with the second.
        var third = await _silos["s3"].JoinAsync();
        Assert.True(_silos["s3"].IsFounder(third.Genesis!));
        Assert.Equal(_silos["s2"].Genesis!.Incarnation, third.Genesis!.Incarnation);
    }

    [Fact]
    public async Task A_silo_wiped_before_the_genesis_was_copied_by_anybody_else_makes_no_second_cluster_of_the_first()
    {
        await _silos["s1"].JoinAsync();
        Wipe("s2");
        var outcome = await _silos["s2"].AskAsync();
        Assert.Equal(_silos["s1"].Genesis!.Incarnation, outcome.Genesis!.Incarnation);
        Assert.False(_silos["s2"].IsFounder(outcome.Genesis));
    }

    [Fact]
    public async Task Different_initial_silos_are_never_born_together()
    {
        Add("s2", ["s1", "s2", "s4"]);
        Add("s4", ["s1", "s2", "s4"]);
        foreach (var silo in _silos.Values)
        {
            Assert.Null((await silo.AskAsync()).Genesis);
        }

        Assert.Contains(
            "other RaftOptions.InitialSilos",
            (await _silos["s1"].AskAsync()).WaitsFor,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Two_complete_lists_without_a_common_name_found_one_cluster_and_not_two()
    {
        _silos.Clear();
        foreach (var name in (string[])["a1", "a2", "b1", "b2"])
        {
            Add(name, name[0] == 'a' ? ["a1", "a2"] : ["b1", "b2"]);
            _silos[name].Others = ["a1", "a2", "b1", "b2"];
        }

        Assert.Contains(
            "other RaftOptions.InitialSilos",
            (await _silos["a1"].AskAsync()).WaitsFor,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "other RaftOptions.InitialSilos",
            (await _silos["b1"].AskAsync()).WaitsFor,
            StringComparison.Ordinal
        );

        // Nor if the others can't say that they were born already.
        (_silos["a1"].IsUp, _silos["a2"].IsUp) = (false, false);
        Assert.Contains("does not answer", (await _silos["b1"].AskAsync()).WaitsFor, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Of_two_first_silos_of_one_name_none_writes_a_genesis()
    {
        _silos["s1"].Duplicate = "elsewhere";
        Assert.Contains(
            "another silo is called s1",
            (await _silos["s1"].AskAsync()).WaitsFor,
            StringComparison.Ordinal
        );

        // Membership tells of the other only to who is in it.
        (_silos["s1"].Duplicate, _silos["s1"].Others) = (null, null);
        Assert.Null((await _silos["s1"].AskAsync()).Genesis);
        _silos["s1"].Others = ["s2", "s3"];
        Assert.True((await _silos["s1"].JoinAsync()).IsNew);
    }

    [Fact]
    public async Task Without_initial_silos_the_clusterings_voters_begin_the_cluster_all_together()
    {
        _silos.Clear();
        foreach (var name in Names)
        {
            Add(name, [], voters: ["S3", "S1", "S2"]);
            _silos[name].Others = [.. Names.Where(other => other != name)];
        }

        _silos["s2"].IsUp = false;
        Assert.Contains("s2 does not answer", (await _silos["s1"].AskAsync()).WaitsFor, StringComparison.Ordinal);
        _silos["s2"].IsUp = true;
        Assert.Contains("s1, the first", (await _silos["s3"].AskAsync()).WaitsFor, StringComparison.Ordinal);
        var outcome = await _silos["s1"].JoinAsync();
        Assert.Equal(Names, outcome.Genesis!.Silos.Select(binding => binding.Silo));
    }

    [Fact]
    public async Task A_voter_without_Raft_storage_holds_no_first_replica_and_one_that_stops_may_hold_a_genesis()
    {
        _silos.Clear();
        foreach (var name in Names)
        {
            Add(name, [], voters: Names);
            _silos[name].Others = [.. Names.Where(other => other != name)];
        }

        // It has no endpoint any more, and was in service a moment ago as far as this silo has heard.
        _silos["s1"].HasRaft = false;
        Assert.Contains("s1 does not answer", (await _silos["s2"].AskAsync()).WaitsFor, StringComparison.Ordinal);

        _silos["s2"].Active = ["s1"];
        var outcome = await _silos["s2"].AskAsync();
        Assert.True(outcome.IsNew);
        Assert.Equal(["s2", "s3"], outcome.Genesis!.Silos.Select(binding => binding.Silo));
    }

    [Fact]
    public async Task While_a_silo_writes_a_new_genesis_no_other_one_begins_a_second_cluster()
    {
        _silos.Clear();
        foreach (var name in Names)
        {
            Add(name, [], voters: Names);
            _silos[name].Others = [.. Names.Where(other => other != name)];
        }

        _silos["s1"].HasRaft = false;
        _silos["s2"].Active = ["s1"];
        Assert.True((await _silos["s2"].AskAsync()).IsNew);

        // The first voter comes back with Raft storage before the second has the genesis on its disk.
        _silos["s1"].HasRaft = true;
        Assert.Null((await _silos["s1"].AskAsync()).Genesis);
    }

    [Fact]
    public async Task A_copied_directory_is_noticed_before_the_birth()
    {
        _silos["s3"].Store = _silos["s2"].Store;
        Assert.Contains("copied", (await _silos["s1"].AskAsync()).WaitsFor, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_that_is_no_initial_silo_joins_what_it_finds_and_founds_nothing()
    {
        Add("s4", Names);
        Assert.Null((await _silos["s4"].AskAsync()).Genesis);
        await JoinAllAsync();
        var outcome = await _silos["s4"].AskAsync();
        Assert.False(outcome.IsNew);
        Assert.False(_silos["s4"].IsFounder(outcome.Genesis!));
    }

    [Fact]
    public async Task Without_initial_silos_a_silo_is_born_alone_only_if_membership_shows_nobody_else()
    {
        _silos.Clear();
        Add("a", []);
        _silos["a"].Others = null;
        Assert.Null((await _silos["a"].AskAsync()).Genesis);
        _silos["a"].Others = ["b"];
        Add("b", []);
        _silos["b"].Others = ["a"];
        Assert.Contains("InitialSilos", (await _silos["a"].AskAsync()).WaitsFor, StringComparison.Ordinal);

        _silos["a"].Others = [];
        Assert.True((await _silos["a"].JoinAsync()).IsNew);
        var second = await _silos["b"].AskAsync();
        Assert.False(second.IsNew);
        Assert.Equal(_silos["a"].Genesis!.Incarnation, second.Genesis!.Incarnation);
    }

    [Fact]
    public async Task Of_silos_in_memory_that_start_together_without_initial_silos_only_the_first_founds_the_cluster()
    {
        _silos.Clear();
        Add("a", []);
        Add("b", []);
        (_silos["a"].IsInMemory, _silos["a"].Others) = (true, ["b"]);
        (_silos["b"].IsInMemory, _silos["b"].Others) = (true, ["a"]);
        Assert.Null((await _silos["b"].AskAsync()).Genesis);
        Assert.Equal("a", Assert.Single((await _silos["a"].JoinAsync()).Genesis!.Silos).Silo);
        Assert.Equal(_silos["a"].Genesis!.Incarnation, (await _silos["b"].AskAsync()).Genesis!.Incarnation);
    }

    [Fact]
    public async Task A_silo_in_memory_that_joins_during_the_round_of_another_founds_no_second_cluster()
    {
        _silos.Clear();
        Add("a", []);
        Add("b", []);
        var reading = new TaskCompletionSource();
        (_silos["b"].IsInMemory, _silos["b"].Refreshing) = (true, reading.Task);
        var round = _silos["b"].JoinAsync();
        (_silos["a"].IsInMemory, _silos["a"].Others) = (true, ["b"]);
        Assert.Null((await _silos["a"].AskAsync()).Genesis);
        reading.SetResult();
        Assert.True((await round).IsNew);
    }

    [Fact]
    public async Task A_silo_in_memory_founds_no_cluster_beside_a_fresh_silo_with_a_directory()
    {
        _silos.Clear();
        Add("a", []);
        Add("b", []);
        (_silos["a"].IsInMemory, _silos["a"].Others) = (true, ["b"]);
        Assert.Contains("InitialSilos", (await _silos["a"].AskAsync()).WaitsFor, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Two_silos_of_a_former_cluster_that_start_together_do_not_vouch_for_each_other()
    {
        await JoinAllAsync();
        var former = _silos["s2"].Genesis!;
        var recovered = _silos["s1"].Recover();

        // The recovered one runs. Each of the others sees it, and the other one of its own kind.
        Assert.Equal(recovered.Incarnation, (await _silos["s2"].FindOtherClusterAsync(former, "s1"))?.Incarnation);
        Assert.Equal(recovered.Incarnation, (await _silos["s3"].FindOtherClusterAsync(former, "s1"))?.Incarnation);

        // While nobody runs, one stray silo keeps no cluster from starting.
        Assert.Null(await _silos["s2"].FindOtherClusterAsync(former));
        Assert.Equal(former.Incarnation, (await _silos["s1"].FindOtherClusterAsync(recovered))?.Incarnation);
        _silos["s3"].IsUp = false;
        Assert.Equal(recovered.Incarnation, (await _silos["s2"].FindOtherClusterAsync(former))?.Incarnation);
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("s1", "")]
    [InlineData("", "s1")]
    public async Task A_renewed_store_founds_no_cluster_alone_and_joins_the_one_that_exists(
        string initial,
        string voter
    )
    {
        await JoinAllAsync();
        Add("s1", initial.Length > 0 ? [initial] : [], voter.Length > 0 ? [voter] : []);
        _silos["s1"].Renew();
        Assert.Contains("no silo of its cluster answers", (await _silos["s1"].AskAsync()).WaitsFor);

        _silos["s1"].Others = ["s3"];
        Assert.Equal(_silos["s3"].Genesis!.Incarnation, (await _silos["s1"].AskAsync()).Genesis?.Incarnation);
    }

    [Fact]
    public async Task No_other_silo_founds_a_cluster_together_with_a_renewed_store()
    {
        _silos["s2"].Renew();
        Assert.Contains("s2 has emptied its damaged directory", (await _silos["s1"].AskAsync()).WaitsFor);

        // Silos of earlier releases know only this field.
        var answer = await _silos["s1"].AskAsync("s2", new PeerRequest { Bootstrap = true });
        Assert.True(answer!.Bootstrap.IsBeginning);
    }

    private async Task JoinAllAsync()
    {
        foreach (var name in Names)
        {
            await _silos[name].JoinAsync();
        }
    }

    private void Wipe(string name) => Add(name, Names);

    private void Add(string name, string[] initial, string[]? voters = null) =>
        _silos[name] = new Silo(this, name, initial, voters ?? []);

    private sealed class Silo : IClusterMembers, IPeers
    {
        private readonly BootstrapTests _test;
        private readonly string _name;
        private readonly string[] _initial;
        private readonly string[] _voters;
        private (StoreIdentity Store, Bootstrapper Bootstrapper)? _made;

        public Silo(BootstrapTests test, string name, string[] initial, string[] voters)
        {
            _test = test;
            _name = name;
            _initial = initial;
            _voters = voters;
        }

        public StoreIdentity Store { get; set; } = new(Guid.NewGuid(), 1);

        public Genesis? Genesis { get; private set; }

        public bool IsUp { get; set; } = true;

        public bool HasRaft { get; set; } = true;

        public bool IsInMemory { get; set; }

        public Task Refreshing { get; set; } = Task.CompletedTask;

        public IReadOnlyCollection<string>? Others { get; set; } = [];

        public string? Duplicate { get; set; }

        public string? EarlierDuplicate => null;

        public string[] Active { get; set; } = [];

        private Bootstrapper Bootstrapper
        {
            get
            {
                if (_made is not { } made || made.Store != Store)
                {
                    var settings = Fakes.Silo(_name) with
                    {
                        InitialSilos = _initial,
                        Voters = _voters,
                        IsInMemory = IsInMemory,
                    };
                    var peers = new PeerClient(settings, this, this, _ => throw new NotSupportedException());
                    made = (Store, new Bootstrapper(settings, Store, this, peers));
                    _made = made;
                }

                return made.Bootstrapper;
            }
        }

        public void Renew() => Bootstrapper.IsRenewing = true;

        public Task<BootstrapOutcome> AskAsync() => Bootstrapper.AskRoundAsync();

        public async Task<BootstrapOutcome> JoinAsync()
        {
            var outcome = await AskAsync();
            Genesis = outcome.Genesis;
            return outcome;
        }

        public Task<Genesis?> FindOtherClusterAsync(Genesis mine, params string[] active)
        {
            Active = active;
            return Bootstrapper.FindOtherClusterAsync(mine);
        }

        // Whether the genesis names this silo with this store: then it may hold a first replica.
        public bool IsFounder(Genesis genesis) =>
            genesis.Silos.Any(binding => binding.Silo == _name && binding.Store == Store.StoreId);

        public Genesis Recover() => Genesis = Genesis! with { Incarnation = Guid.NewGuid() };

        public string? Find(string silo) => silo;

        public bool IsActive(string silo) => Active.Contains(silo);

        public Task<bool> IsInServiceAsync(string address) => Task.FromResult(Active.Contains(address));

        public Task RefreshAsync() => Refreshing;

        public bool IsGone(string silo) => false;

        public void Heard(string silo, string? address) => throw new NotSupportedException();

        public Task<PeerAnswer?> AskAsync(string address, PeerRequest request) =>
            Task.FromResult(
                !_test._silos.TryGetValue(address, out var other) || !other.IsUp
                    ? new PeerAnswer { Failure = "it is down" }
                : other.HasRaft ? new PeerAnswer { Bootstrap = other.Bootstrapper.Answer(other.Genesis, []) }
                : null
            );
    }
}
