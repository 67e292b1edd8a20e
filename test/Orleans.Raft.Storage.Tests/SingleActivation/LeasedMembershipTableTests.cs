using System.Net;
using System.Reflection;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>Two silos and the table of a real voter; their clocks run as the test says.</summary>
public sealed class LeasedMembershipTableTests : IAsyncLifetime
{
    private static readonly CancellationToken None = CancellationToken.None;
    private static readonly SiloAddress One = SiloAddress.New(IPEndPoint.Parse("127.0.0.1:1"), 1);
    private static readonly SiloAddress Other = SiloAddress.New(IPEndPoint.Parse("127.0.0.1:2"), 1);

    private readonly VoterCluster _cluster = new(1);
    private readonly HandClock _time = new();
    private readonly Dictionary<SiloAddress, FailingTable> _tables = [];
    private bool _admits = true;

    public Task InitializeAsync() => _cluster.StartAllAsync();

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Theory]
    [InlineData(1, 1, false)]
    [InlineData(0.916, 1.084, false)]
    [InlineData(1.084, 0.916, false)]
    [InlineData(0.85, 1.15, true)]
    public async Task A_silo_is_dead_when_it_serves_no_more_if_clocks_differ_by_no_more_than_20_percent(
        double rate,
        double otherRate,
        bool isTooMuch
    )
    {
        var (table, lease) = await JoinAsync(One, rate);
        var (others, _) = await JoinAsync(Other, otherRate);
        lease.Confirm(lease.Now());

        // Orleans tries again and again; nothing that it writes meanwhile makes the silo dead, or votes against it.
        var declared = await StatusAsync(table, One);
        Assert.False(await KillAsync(others, One));
        for (var tries = 0; !await KillAsync(others, One); tries++)
        {
            Assert.True(tries < 1_000, "the silo never becomes dead");
            Assert.Equal(declared, await StatusAsync(table, One));
            _time.Advance(TimeSpan.FromMilliseconds(20));
        }

        Assert.Equal(SiloStatus.Dead, await StatusAsync(table, One));
        Assert.Equal(isTooMuch, lease.IsValid);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_silo_is_marked_only_if_the_gate_admits_its_eviction(bool admits)
    {
        await JoinAsync(One, 1);
        var (others, _) = await JoinAsync(Other, 1);
        _admits = admits;

        Assert.False(await KillAsync(others, One));
        var row = (await others.ReadAllAsync(None)).TryGet(One)!.Item1;
        Assert.Equal(admits, new LeaseRecord(row.FaultZone).IsDeclaredDead);
    }

    [Theory]
    [InlineData(SiloStatus.Dead)]
    [InlineData(SiloStatus.Stopping)]
    public async Task A_silo_that_ends_itself_refuses_calls_before_the_table_says_so(SiloStatus end)
    {
        var (table, lease) = await JoinAsync(One, 1);
        lease.Confirm(lease.Now());
        Assert.True(await ChangeAsync(table, One, SiloStatus.ShuttingDown));
        Assert.True(lease.IsValid);
        Assert.True(await ChangeAsync(table, One, end));
        Assert.False(lease.IsValid);
    }

    [Fact]
    public async Task A_silo_that_starts_again_waits_until_its_former_life_serves_no_more()
    {
        var (_, lease) = await JoinAsync(One, TimeProvider.System, TimeSpan.FromMilliseconds(200));
        lease.Confirm(lease.Now());
        var (again, _) = Table(Other, TimeProvider.System, lease.Length);
        Assert.True(await KillAsync(again, One));
        Assert.False(lease.IsValid);
        Assert.Equal(SiloStatus.Dead, await StatusAsync(again, One));
    }

    [Fact]
    public async Task A_declaration_that_the_keeper_forgets_during_an_eviction_is_waited_for_anew()
    {
        var (_, lease) = await JoinAsync(One, TimeProvider.System, TimeSpan.FromSeconds(1));
        var declarations = new DeathDeclarations(TimeProvider.System);
        var (again, _) = Table(Other, TimeProvider.System, lease.Length, declarations);

        // The eviction notes it when it has written the mark, and again right before it asks what is left.
        var forgotten = 0;
        ForgetNext();
        lease.Confirm(lease.Now());
        Assert.True(await KillAsync(again, One));
        Assert.Equal((2, false), (forgotten, lease.IsValid));

        void ForgetNext() =>
            declarations.Changed.ContinueWith(
                _ =>
                {
                    declarations.Keep([]);
                    if (++forgotten < 2)
                    {
                        ForgetNext();
                    }
                },
                new InlineScheduler()
            );
    }

    [Fact]
    public async Task A_voter_that_starts_again_at_another_address_marks_its_former_silo_and_joins_after_its_lease()
    {
        var (table, lease) = Table(One, TimeProvider.System, TimeSpan.FromMilliseconds(200));
        await table.InitializeMembershipTableAsync(true, None);
        var entry = Entry(One);
        entry.SiloName = "s1";
        Assert.True(await table.InsertRowAsync(entry, (await table.ReadAllAsync(None)).Version.Next(), None));
        await _cluster.StopAsync("s1");
        _cluster.OwnSilo = Other.ToParsableString();
        await _cluster.StartAsync("s1");

        // The first read waits for what the voter's start does to the table.
        var (later, _) = Table(Other, TimeProvider.System, lease.Length);
        await later.InitializeMembershipTableAsync(true, None);
        Assert.True(await IsDeclaredDeadAsync(later, One));
        Assert.Equal(SiloStatus.Active, await StatusAsync(later, One));

        lease.Confirm(lease.Now());
        Assert.Equal(SiloStatus.Dead, Assert.Single((await later.ReadAllAsync(None)).Members).Item1.Status);
        Assert.False(lease.IsValid);
    }

    [Fact]
    public async Task A_silo_without_a_lease_is_dead_at_once()
    {
        var plain = _cluster.Table("s1");
        await plain.InitializeMembershipTableAsync(true, None);
        var version = (await plain.ReadAllAsync(None)).Version;
        Assert.True(await plain.InsertRowAsync(Entry(One), version.Next(), None));
        var (others, _) = await JoinAsync(Other, 1);
        Assert.True(await KillAsync(others, One));
    }

    [Fact]
    public async Task A_vote_against_a_silo_that_was_declared_dead_is_not_written()
    {
        await JoinAsync(One, 1);
        var (others, _) = await JoinAsync(Other, 1);
        Assert.False(await KillAsync(others, One));
        var data = await others.ReadRowAsync(One, None);
        var (entry, etag) = Assert.Single(data.Members);
        Assert.Empty(entry.SuspectTimes!);
        entry.AddSuspector(Other, DateTime.UtcNow);
        Assert.False(await others.UpdateRowAsync(entry, etag, data.Version.Next(), None));
        Assert.Equal(data.Version.Version, (await others.ReadAllAsync(None)).Version.Version);
    }

    [Fact]
    public async Task A_read_waits_for_a_majority_until_it_is_cancelled()
    {
        var (table, _) = await JoinAsync(One, 1);
        _tables[One].Failures = 1;
        Assert.Single((await table.ReadAllAsync(None)).Members);

        _tables[One].Failures = int.MaxValue;
        using var stop = new CancellationTokenSource();
        var reading = table.ReadAllAsync(stop.Token);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading);
    }

    [Theory]
    [InlineData(8, 4)]
    [InlineData(600, 10)]
    public async Task What_a_silo_suspected_while_no_majority_answered_evicts_none_that_come_back(
        int silence,
        int abstains
    )
    {
        await JoinAsync(One, 1);
        var (others, lease) = await JoinAsync(Other, 1);
        _time.Advance(TimeSpan.FromSeconds(silence));
        await KillAsync(others, One);
        for (var second = 0; second < abstains; second++)
        {
            lease.Confirm(lease.Now());
            await KillAsync(others, One);
            Assert.False(await IsDeclaredDeadAsync(others, One));
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        await KillAsync(others, One);
        Assert.True(await IsDeclaredDeadAsync(others, One));
    }

    [Fact]
    public async Task Two_silos_do_not_declare_each_other_dead()
    {
        var (table, _) = await JoinAsync(One, 1);
        var (others, _) = await JoinAsync(Other, 1);
        await KillAsync(others, One);
        await KillAsync(table, Other);
        Assert.True(await IsDeclaredDeadAsync(table, One));
        Assert.False(await IsDeclaredDeadAsync(table, Other));
    }

    private static async Task<bool> IsDeclaredDeadAsync(LeasedMembershipTable table, SiloAddress silo) =>
        new LeaseRecord(Assert.Single((await table.ReadRowAsync(silo, None)).Members).Item1.FaultZone).IsDeclaredDead;

    private static async Task<SiloStatus> StatusAsync(LeasedMembershipTable table, SiloAddress silo) =>
        Assert.Single((await table.ReadRowAsync(silo, None)).Members).Item1.Status;

    private static Task<bool> KillAsync(LeasedMembershipTable table, SiloAddress silo) =>
        ChangeAsync(table, silo, SiloStatus.Dead);

    private static async Task<bool> ChangeAsync(LeasedMembershipTable table, SiloAddress silo, SiloStatus status)
    {
        var data = await table.ReadAllAsync(None);
        var (entry, etag) = data.TryGet(silo)!;
        entry.Status = status;
        return await table.UpdateRowAsync(entry, etag, data.Version.Next(), None);
    }

    private static MembershipEntry Entry(SiloAddress silo) =>
        new()
        {
            SiloAddress = silo,
            Status = SiloStatus.Active,
            SiloName = $"{silo.Endpoint}",
            HostName = "host",
            SuspectTimes = [],
        };

    private Task<(LeasedMembershipTable Table, SiloLease Lease)> JoinAsync(SiloAddress silo, double rate) =>
        JoinAsync(silo, _time.AtRate(rate), TimeSpan.FromSeconds(5));

    private async Task<(LeasedMembershipTable Table, SiloLease Lease)> JoinAsync(
        SiloAddress silo,
        TimeProvider clock,
        TimeSpan length
    )
    {
        var (table, lease) = Table(silo, clock, length);
        await table.InitializeMembershipTableAsync(true, None);
        var version = (await table.ReadAllAsync(None)).Version;
        Assert.True(await table.InsertRowAsync(Entry(silo), version.Next(), None));
        lease.Confirm(lease.Now());
        return (table, lease);
    }

    private (LeasedMembershipTable Table, SiloLease Lease) Table(
        SiloAddress silo,
        TimeProvider clock,
        TimeSpan length,
        DeathDeclarations? declarations = null
    )
    {
        var lease = SiloLeaseTests.Lease(clock, length);
        var inner = DispatchProxy.Create<IMembershipTable, FailingTable>();
        _tables[silo] = (FailingTable)inner;
        _tables[silo].Table = _cluster.Table("s1");
        var table = new LeasedMembershipTable(
            inner,
            lease,
            declarations ?? new DeathDeclarations(clock),
            silo,
            TimeProvider.System,
            NullLogger<LeasedMembershipTable>.Instance
        )
        {
            Admits = (_, _) => _admits,
        };
        return (table, lease);
    }

    private sealed class InlineScheduler : TaskScheduler
    {
        protected override void QueueTask(Task task) => TryExecuteTask(task);

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => [];
    }
}
