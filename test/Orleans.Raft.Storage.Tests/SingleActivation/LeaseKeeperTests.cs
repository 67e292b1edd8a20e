using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>A keeper whose voters answer as the test says; Orleans takes the other silo for active.</summary>
public sealed class LeaseKeeperTests : IAsyncLifetime
{
    private static readonly SiloAddress Self = SiloAddress.New(IPEndPoint.Parse("127.0.0.1:1"), 1);
    private static readonly SiloAddress Other = SiloAddress.New(IPEndPoint.Parse("127.0.0.1:2"), 1);
    private static readonly LeaseRecord LeaseRecord = LeaseRecord.Of(TimeSpan.FromMilliseconds(200));
    private static readonly MembershipLeaseRow Own = new(Self.ToParsableString(), SiloStatus.Joining, LeaseRecord);

    private readonly SiloLifecycleSubject _silo = new(NullLogger<SiloLifecycleSubject>.Instance);
    private readonly SiloLease _lease = SiloLeaseTests.Lease(TimeProvider.System, TimeSpan.FromMilliseconds(200));
    private readonly Cluster _cluster = new();
    private int _allLeased;

    public LeaseKeeperTests() =>
        new LeaseKeeper(
            _cluster,
            _lease,
            new DeathDeclarations(TimeProvider.System),
            new EvictedSenders(),
            _cluster,
            Self,
            TimeProvider.System,
            NullLogger<LeaseKeeper>.Instance
        )
        {
            OnAllLeased = () => _allLeased++,
        }.Participate(_silo);

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _silo.OnStop(CancellationToken.None);

    [Fact]
    public async Task A_silo_whose_row_is_removed_right_after_it_became_active_gets_no_further_lease()
    {
        var starting = _silo.OnStart(CancellationToken.None);
        await AnsweredAsync();
        if (!starting.IsCompleted)
        {
            _cluster.Rows = [Own];
        }

        await starting;
        _cluster.Rows = [];
        await AnsweredAsync();
        Assert.True(_lease.IsOver);
    }

    [Theory]
    [InlineData(SiloStatus.Active, false)]
    [InlineData(SiloStatus.Dead, true)]
    public async Task Orleans_is_told_of_a_silo_that_was_declared_dead_and_has_ended_itself(
        SiloStatus status,
        bool isTold
    )
    {
        var leaseRecord = LeaseRecord.Of(TimeSpan.FromMinutes(1)).DeclaredDead;
        _cluster.Rows = [Own, new(Other.ToParsableString(), status, leaseRecord)];
        await _silo.OnStart(CancellationToken.None);

        // The questions go on although Orleans' read never ends.
        await AnsweredAsync();
        Assert.Equal(isTold, _cluster.IsRefreshed);
    }

    [Fact]
    public async Task Grains_are_deactivated_once_when_the_last_silo_without_a_lease_has_died()
    {
        var unleased = new MembershipLeaseRow(Other.ToParsableString(), SiloStatus.ShuttingDown, default);
        _cluster.Rows = [Own, unleased];
        await _silo.OnStart(CancellationToken.None);
        await AnsweredAsync();
        Assert.Equal(0, _allLeased);

        _cluster.Rows = [Own, unleased with { Status = SiloStatus.Dead }];
        await AnsweredAsync();
        await AnsweredAsync();
        Assert.Equal(1, _allLeased);
    }

    // The keeper is done with an answer when it asks the next question.
    private Task AnsweredAsync()
    {
        var before = _cluster.Questions;
        return Until.TrueAsync(() => _cluster.Questions > before + 2, "the keeper asks");
    }

    private sealed class Cluster : IMembershipReads, IClusterMembershipService
    {
        private int _questions;

        public MembershipLeaseRow[] Rows { get; set; } = [];

        public int Questions => Volatile.Read(ref _questions);

        public bool IsRefreshed { get; private set; }

        public ClusterMembershipSnapshot CurrentSnapshot { get; } =
            new(
                ImmutableDictionary<SiloAddress, ClusterMember>.Empty.Add(
                    Other,
                    new ClusterMember(Other, SiloStatus.Active, "other")
                ),
                new MembershipVersion(1)
            );

        public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

        public Task<IReadOnlyList<MembershipLeaseRow>> ReadAsync(CancellationToken cancellationToken)
        {
            Interlocked.Increment(ref _questions);
            return Task.FromResult<IReadOnlyList<MembershipLeaseRow>>(Rows);
        }

        public ValueTask Refresh(MembershipVersion minimumVersion, CancellationToken cancellationToken)
        {
            IsRefreshed = true;
            return Rows is [] ? default : new(new TaskCompletionSource().Task.WaitAsync(cancellationToken));
        }

        public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();
    }
}
