using System.Collections.Immutable;
using System.Net;
using System.Reflection;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>A silo with another clustering provider. The clock of its lease moves when the test says so.</summary>
public sealed class ContactMonitorTests : IAsyncLifetime, IClusterMembershipService
{
    private static readonly SiloAddress Self = SiloAddress.New(IPAddress.Loopback, 1, 1);
    private static readonly SiloAddress Other = SiloAddress.New(IPAddress.Loopback, 2, 1);

    private readonly HandClock _time = new();
    private readonly SiloLifecycleSubject _silo = new(NullLogger<SiloLifecycleSubject>.Instance);
    private readonly Database _database = (Database)DispatchProxy.Create<IMembershipTable, Database>();
    private readonly SiloLease _lease;
    private volatile bool _hearsOther = true;

    public ContactMonitorTests()
    {
        _lease = SiloLeaseTests.Lease(_time.AtRate(1), TimeSpan.FromMilliseconds(200));
        new ContactMonitor(
            _lease,
            (IMembershipTable)_database,
            this,
            Self,
            _ => _hearsOther ? TimeSpan.Zero : null,
            TimeProvider.System,
            NullLogger<ContactMonitor>.Instance
        ).Participate(_silo);
    }

    ClusterMembershipSnapshot IClusterMembershipService.CurrentSnapshot { get; } =
        new(
            ImmutableDictionary<SiloAddress, ClusterMember>.Empty.Add(Other, new(Other, SiloStatus.Active, "other")),
            new MembershipVersion(1)
        );

    IAsyncEnumerable<ClusterMembershipSnapshot> IClusterMembershipService.MembershipUpdates =>
        throw new NotSupportedException();

    public Task InitializeAsync() => _silo.OnStart(CancellationToken.None);

    public Task DisposeAsync() => _silo.OnStop(CancellationToken.None);

    [Fact]
    public async Task A_silo_that_stays_in_touch_needs_no_database()
    {
        for (var round = 0; round < 4; round++)
        {
            _time.Advance(_lease.Length / 2);
            await Until.TrueAsync(() => _lease.Left == _lease.Length, "the lease is extended");
        }

        Assert.Equal(0, _database.Reads);
    }

    [Theory]
    [InlineData(SiloStatus.Active, true)]
    [InlineData(SiloStatus.Dead, false)]
    public async Task After_a_pause_calls_wait_for_what_the_table_says(SiloStatus status, bool isServed)
    {
        _time.Advance(_lease.Length);
        var held = _lease.TryHoldAsync();
        await Until.TrueAsync(() => _database.Reads > 1 || held.IsCompleted, "the table is asked");
        Assert.False(held.IsCompleted);
        _database.Status = status;
        Assert.Equal(isServed, await held);
    }

    [Fact]
    public async Task A_silo_that_hears_nobody_does_not_extend_its_own_lease()
    {
        _hearsOther = false;
        await Until.TrueAsync(() => _database.Reads > 0, "the table is asked");
        _time.Advance(_lease.Length / 2);
        var reads = _database.Reads;
        await Until.TrueAsync(() => _database.Reads > reads + 1, "the table is asked again");
        Assert.Equal(_lease.Length / 2, _lease.Left);
    }

    ValueTask IClusterMembershipService.Refresh(
        MembershipVersion minimumVersion,
        CancellationToken cancellationToken
    ) => default;

    Task<bool> IClusterMembershipService.TryKill(SiloAddress siloAddress) => throw new NotSupportedException();

    /// <summary>Is down until it has a status for the silo.</summary>
    public class Database : DispatchProxy
    {
        private int _reads;

        public int Reads => Volatile.Read(ref _reads);

        public SiloStatus Status { get; set; }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            Interlocked.Increment(ref _reads);
            var row = new MembershipEntry { SiloAddress = Self, Status = Status };
            return row.Status is SiloStatus.None
                ? Task.FromException<MembershipTableData>(new IOException("The database is down."))
                : Task.FromResult(new MembershipTableData(Tuple.Create(row, "1"), new TableVersion(1, "1")));
        }
    }
}
