using System.Collections.Immutable;
using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// The catalog of a silo without a replica of the control group, and silos that answer when the test says.
/// </summary>
public sealed class CatalogViewTests : IClusterMembers, IPeers
{
    private static readonly Genesis Genesis = new(
        new Guid(1, 2, 3, new byte[8]),
        [
            new SiloBinding(new ReplicaId(1), "s1", Guid.NewGuid(), 0, default),
            new SiloBinding(new ReplicaId(2), "s2", Guid.NewGuid(), 0, default),
        ]
    );

    private readonly List<(PeerRequest Request, TaskCompletionSource<PeerAnswer?> Answer)> _calls = [];
    private readonly SiloJoinProgress _progress = new();
    private readonly ImpatientTime _time = new();
    private readonly CatalogView _catalog;
    private string _address = "first";
    private PeerAnswer? _readyAnswer;

    public CatalogViewTests()
    {
        var peers = new PeerClient(Fakes.Silo("s1"), this, this, _ => throw new NotSupportedException());
        _catalog = new CatalogView(Fakes.Silo("s1") with { Time = _time }, this, peers, _progress);
    }

    IReadOnlyCollection<string>? IClusterMembers.Others => ["s2"];

    string? IClusterMembers.Duplicate => null;

    string? IClusterMembers.EarlierDuplicate => null;

    [Fact]
    public async Task A_catalog_that_always_comes_late_is_had_all_the_same_and_is_not_sent_again_meanwhile()
    {
        await _catalog.FetchAsync(Genesis);
        await _catalog.FetchAsync(Genesis);
        Assert.Null(_catalog.Current);
        Assert.Contains("s2", _progress.WaitsFor, StringComparison.Ordinal);
        Assert.Single(_calls);
        await AnswerAsync(0, Answer(7));
        await _catalog.FetchAsync(Genesis);
        Assert.Equal(7, _catalog.Current!.Version);
        Assert.True(_progress.HasCatalog);

        // What comes still later may be older than what is known by then. And a silo that has started anew is asked
        // anew.
        await _catalog.FetchAsync(Genesis);
        Assert.Equal(7, _calls[1].Request.Catalog);
        _address = "second";
        await _catalog.FetchAsync(Genesis);
        Assert.Equal(3, _calls.Count);
        await AnswerAsync(1, Answer(6));
        await AnswerAsync(2, new PeerAnswer { Failure = "it has stopped" });
        await _catalog.FetchAsync(Genesis);
        Assert.Equal(7, _catalog.Current.Version);
        await _catalog.FetchAsync(Genesis);
        Assert.Equal(4, _calls.Count);
    }

    [Fact]
    public async Task The_catalog_of_another_cluster_is_not_taken()
    {
        _readyAnswer = Answer(7, Guid.NewGuid());
        await _catalog.FetchAsync(Genesis);
        Assert.Null(_catalog.Current);
        Assert.Contains("another Raft cluster", _progress.WaitsFor, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(FeatureLevels.Known, FeatureLevels.Floor, false)]
    [InlineData(FeatureLevels.Floor, FeatureLevels.Floor, true)]
    [InlineData(FeatureLevels.Known + 1, FeatureLevels.Known + 1, false)]
    public async Task A_catalog_is_taken_only_if_both_silos_know_its_level(int level, int knownThere, bool isTaken)
    {
        var catalog = ByteString.CopyFrom(MetaCodec.Encode(Catalog(7) with { FeatureLevel = level }));
        _readyAnswer = new PeerAnswer
        {
            Catalog = new CatalogAnswer
            {
                Catalog = catalog,
                IsComplete = true,
                KnownLevel = knownThere,
            },
        };
        await _catalog.FetchAsync(Genesis);
        Assert.Equal((isTaken, isTaken), (_catalog.Current is not null, _progress.HasCatalog));
    }

    [Fact]
    public async Task After_a_delta_that_does_not_fit_the_whole_catalog_is_fetched_once()
    {
        var other = new CatalogView(Fakes.Silo("s2"), this, null!, new SiloJoinProgress { HasCatalog = true });
        var (known, group) = (Catalog(3), CatalogGroups.MetaId);
        _catalog.Take(known with { Placements = known.Placements.Add(group, new(group, 9, [], [])) });
        foreach (var (sent, isDelta, expected) in new[] { (4, true, 3), (4, false, 4), (5, true, 5) })
        {
            other.Follow(Catalog(sent));
            _readyAnswer = new PeerAnswer { Catalog = other.Answer(_catalog.Current!.Version, isDelta) };
            await _catalog.FetchAsync(Genesis);
            Assert.Equal(isDelta, _calls[^1].Request.TakesDelta);
            Assert.Equal(expected, _catalog.Current.Version);
            Assert.Equal(sent == expected, _progress.HasCatalog);
        }

        Assert.Empty(_catalog.Current!.Placements);
    }

    [Fact]
    public void What_the_own_replica_knew_still_counts_when_it_is_removed()
    {
        _catalog.Take(Catalog(3));
        _catalog.Follow(Catalog(5));
        Assert.Equal(5, _catalog.Current!.Version);
        _catalog.Unfollow();
        Assert.False(_catalog.IsFollowed);
        Assert.Equal(5, _catalog.Current.Version);
        Assert.True(_catalog.Answer(5).Catalog.IsEmpty);
        Assert.Equal(5, MetaCodec.ReadCatalog(_catalog.Answer(4).Catalog.Memory).Version);
    }

    [Fact]
    public void A_change_that_comes_while_the_catalog_is_looked_at_is_not_missed()
    {
        var change = _catalog.NextChange();
        Assert.False(change.IsCompleted);
        _catalog.Follow(Catalog(1));
        Assert.True(change.IsCompleted);
        Assert.False(_catalog.NextChange().IsCompleted);
    }

    string? IClusterMembers.Find(string silo) => silo == "s2" ? _address : null;

    bool IClusterMembers.IsActive(string silo) => true;

    Task<bool> IClusterMembers.IsInServiceAsync(string address) => throw new NotSupportedException();

    bool IClusterMembers.IsGone(string silo) => false;

    void IClusterMembers.Heard(string silo, string? address) => throw new NotSupportedException();

    Task<PeerAnswer?> IPeers.AskAsync(string address, PeerRequest request)
    {
        _calls.Add((request, new TaskCompletionSource<PeerAnswer?>()));
        return _readyAnswer is null ? _calls[^1].Answer.Task : Task.FromResult<PeerAnswer?>(_readyAnswer);
    }

    // Outside the test's synchronization context, the answer has reached the view when SetResult returns.
    private Task AnswerAsync(int call, PeerAnswer answer) => Task.Run(() => _calls[call].Answer.SetResult(answer));

    private static PeerAnswer Answer(long version, Guid? cluster = null) =>
        new()
        {
            Catalog = new CatalogAnswer
            {
                Catalog = ByteString.CopyFrom(
                    MetaCodec.Encode(Catalog(version) with { Cluster = cluster ?? Genesis.Incarnation })
                ),
                IsComplete = true,
            },
        };

    private static Catalog Catalog(long version) =>
        new(Genesis.Incarnation, version, Genesis.Silos, [], ImmutableDictionary<RaftGroupId, GroupPlacement>.Empty);

    /// <summary>Every wait is over at once.</summary>
    private sealed class ImpatientTime : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, TimeSpan.Zero, period);
    }
}
