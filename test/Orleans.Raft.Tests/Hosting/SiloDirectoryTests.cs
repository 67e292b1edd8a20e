using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Names and addresses: a name may have several, and addresses are hints (docs/safety/liveness.md#finding-groups,
/// #replacement).</summary>
public sealed class SiloDirectoryTests
{
    private readonly Members _members = new();
    private readonly SiloDirectory _silos;

    public SiloDirectoryTests() =>
        _silos = new SiloDirectory(
            new ServiceCollection().AddSingleton<IClusterMembershipService>(_members).BuildServiceProvider(),
            new Local()
        );

    [Fact]
    public void A_silo_is_found_though_its_clock_is_behind_that_of_its_former_machine()
    {
        _silos.Heard("s2", At(2, 900).ToParsableString());
        Assert.Equal(At(2, 900), _silos.Find("s2"));
        _members.Show("s2", At(2, 900), SiloStatus.Dead);
        _members.Show("s2", At(3, 700), SiloStatus.Active);
        Assert.Equal(At(3, 700), _silos.Find("s2"));
    }

    [Fact]
    public void A_process_that_started_by_a_clock_ahead_and_never_got_into_membership_does_not_hide_the_next_one()
    {
        _silos.Heard("s2", At(2, 900).ToParsableString());
        _silos.Heard("s2", At(2, 700).ToParsableString());
        Assert.Equal(At(2, 700), _silos.Find("s2"));
        _members.Show("s2", At(2, 700), SiloStatus.Active);
        Assert.Equal(At(2, 700), _silos.Find("s2"));
    }

    [Fact]
    public void A_silo_that_died_has_no_address_any_more_once_membership_has_forgotten_it()
    {
        _silos.Heard("s2", At(2, 900).ToParsableString());
        _members.Show("s2", At(2, 900), SiloStatus.Dead);
        Assert.Null(_silos.Find("s2"));
        _members.Forget(At(2, 900));
        Assert.Null(_silos.Find("s2"));

        // Who speaks runs, whatever membership knows.
        _silos.Heard("s2", At(2, 950).ToParsableString());
        Assert.Equal(At(2, 950), _silos.Find("s2"));
    }

    [Fact]
    public void What_ran_at_the_own_endpoint_is_no_double()
    {
        _members.Show("s1", At(1, 400), SiloStatus.Active);
        Assert.Null(_silos.Duplicate);
        _members.Show("s1", At(4, 400), SiloStatus.Dead);
        Assert.Null(_silos.Duplicate);
    }

    [Theory]
    [InlineData(SiloStatus.Joining, 400, true)]
    [InlineData(SiloStatus.Joining, 600, false)]
    [InlineData(SiloStatus.Active, 600, true)]
    public void Of_two_silos_of_one_name_that_start_together_one_was_there_first(
        SiloStatus status,
        int generation,
        bool isEarlier
    )
    {
        _members.Show("s1", At(4, generation), status);
        Assert.Equal(At(4, generation).ToParsableString(), _silos.EarlierDuplicate);
        _members.Show("s1", At(1, 500), SiloStatus.Joining);
        Assert.Equal(isEarlier, _silos.EarlierDuplicate is not null);
    }

    private static SiloAddress At(int host, int generation) =>
        SiloAddress.New(new IPEndPoint(new IPAddress([10, 0, 0, (byte)host]), 11111), generation);

    private sealed class Members : IClusterMembershipService
    {
        public ClusterMembershipSnapshot CurrentSnapshot { get; private set; } =
            new(ImmutableDictionary<SiloAddress, ClusterMember>.Empty, new MembershipVersion(1));

        public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

        public ValueTask Refresh(
            MembershipVersion minimumVersion = default,
            CancellationToken cancellationToken = default
        ) => throw new NotSupportedException();

        public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();

        public void Show(string name, SiloAddress address, SiloStatus status) =>
            CurrentSnapshot = new ClusterMembershipSnapshot(
                CurrentSnapshot.Members.SetItem(address, new ClusterMember(address, status, name)),
                new MembershipVersion(2)
            );

        public void Forget(SiloAddress address) =>
            CurrentSnapshot = new ClusterMembershipSnapshot(
                CurrentSnapshot.Members.Remove(address),
                new MembershipVersion(3)
            );
    }

    private sealed class Local : ILocalSiloDetails
    {
        public string Name => "s1";

        public string ClusterId => "";

        public string DnsHostName => "";

        public SiloAddress SiloAddress => At(1, 500);

        public SiloAddress GatewayAddress => At(1, 500);
    }
}
