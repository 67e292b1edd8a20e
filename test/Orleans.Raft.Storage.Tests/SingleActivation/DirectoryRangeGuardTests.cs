using System.Collections.Immutable;
using System.Net;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

public sealed class DirectoryRangeGuardTests
{
    private static readonly SiloAddress Self = SiloAddress.New(IPEndPoint.Parse("127.0.0.1:1"), 1);
    private static readonly SiloAddress Asker = SiloAddress.New(IPEndPoint.Parse("127.0.0.1:2"), 1);

    private readonly Membership _membership = new();
    private readonly DirectoryRangeGuard _recoveries;

    public DirectoryRangeGuardTests() =>
        _recoveries = new DirectoryRangeGuard(_membership, Self, new RunningActivations(find: null));

    [Fact]
    public void A_silo_that_is_known_to_be_active_is_answered_without_the_voters()
    {
        _membership.Status = SiloStatus.Active;
        Assert.True(AskAsync().IsCompletedSuccessfully);
    }

    [Theory]
    [InlineData(SiloStatus.Active, true, true)]
    [InlineData(SiloStatus.ShuttingDown, false, true)]
    [InlineData(SiloStatus.Dead, false, false)]
    public async Task Another_waits_for_a_read_and_is_sent_to_the_table_if_it_has_left(
        SiloStatus read,
        bool isAnswered,
        bool isAnsweredNext
    )
    {
        var asking = AskAsync();
        Assert.False(asking.IsCompleted);
        _membership.Status = read;
        _membership.Read.SetResult();
        Assert.Equal(isAnswered, await Record.ExceptionAsync(() => asking) is null);
        Assert.Equal(isAnsweredNext, await Record.ExceptionAsync(AskAsync) is null);
    }

    [Theory]
    [InlineData(SiloStatus.Active, false)]
    [InlineData(SiloStatus.ShuttingDown, false)]
    [InlineData(SiloStatus.Dead, true)]
    public void The_successor_in_a_range_is_judged_by_the_silo_of_its_partition(SiloStatus status, bool isDead)
    {
        _membership.Status = status;
        var partition = SystemTargetGrainId.Create(SystemTargetGrainId.CreateGrainType("dir.replica"), Asker, "0");
        Assert.Equal(isDead, _recoveries.IsDead(partition.GrainId));
    }

    private Task AskAsync() => _recoveries.AdmitAsync(Asker, 0, new MembershipVersion(2), CancellationToken.None);

    private sealed class Membership : IClusterMembershipService
    {
        public SiloStatus Status { get; set; } = SiloStatus.Joining;

        public TaskCompletionSource Read { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public ClusterMembershipSnapshot CurrentSnapshot =>
            new(
                ImmutableDictionary<SiloAddress, ClusterMember>.Empty.Add(
                    Asker,
                    new ClusterMember(Asker, Status, "asker")
                ),
                new MembershipVersion(Read.Task.IsCompleted ? 3 : 1)
            );

        public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

        public ValueTask Refresh(MembershipVersion minimumVersion, CancellationToken cancellationToken) =>
            new(Read.Task);

        public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();
    }
}
