using System.Net;
using System.Reflection;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>
/// Silos with the product's lease, keeper and table, on clocks that drift. A seed decides when a question reaches the
/// voters, when its answer arrives, and which silo is frozen or evicted. All runs on one thread.
/// </summary>
public sealed class LeaseSimulationTests
{
    private static readonly TimeSpan Length = TimeSpan.FromSeconds(1);

    // Without the test's synchronization context, an answer continues the keeper at once.
    [Fact]
    [Trait("Verdict", "Safety")]
    public Task A_dead_silo_has_no_lease_and_each_silo_with_a_lease_refuses_its_writes() =>
        Task.Run(static () => Assert.InRange(Enumerable.Range(0, 300).Sum(Run), 100, int.MaxValue));

    // Returns how many silos have died.
    private static int Run(int seed)
    {
        var random = new Random(seed);
        var time = new HandClock();
        var table = (Voters)DispatchProxy.Create<IMembershipTable, Voters>();
        var silos = Enumerable
            .Range(1, 4)
            .Select(port => new SimulatedSilo(port, table, time.AtRate(random.Next(2) == 0 ? 0.917 : 1.083)))
            .ToArray();
        for (var step = 0; step < 800; step++)
        {
            time.Advance(TimeSpan.FromMilliseconds(random.Next(20)));
            silos[random.Next(silos.Length)].Step(random, silos[random.Next(silos.Length)].Address);
            foreach (var dead in silos.Where(IsDead))
            {
                Assert.False(dead.Lease.IsValid, $"Seed {seed}: {dead.Address} is dead, and serves.");

                // A silo that learns of its own eviction becomes dead without a wait, and acknowledges no more writes.
                Assert.True(
                    dead.Lease.IsOver
                        || silos.All(other => !other.Lease.IsValid || other.Evicted.Contains(dead.Address)),
                    $"Seed {seed}: a silo with a lease takes the writes of {dead.Address}."
                );
            }
        }

        return silos.Count(IsDead);

        bool IsDead(SimulatedSilo silo) => table.View.Rows[silo.Address.ToParsableString()].Status == SiloRow.Dead;
    }

    /// <summary>The voters' table, which answers at once.</summary>
    public class Voters : DispatchProxy
    {
        private readonly TableState _state = new();
        private long _index = 1;

        internal TableView View => _state.View;

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            args switch
            {
                [MembershipEntry entry, TableVersion version, ..] => Write(TableCommandKind.Insert, entry, version, ""),
                [MembershipEntry entry, string etag, TableVersion version, ..] => Write(
                    TableCommandKind.Update,
                    entry,
                    version,
                    etag
                ),
                _ => Task.FromResult(TableMapping.ToData(View)),
            };

        private Task<bool> Write(TableCommandKind kind, MembershipEntry entry, TableVersion version, string etag) =>
            Task.FromResult(
                _state.Apply(++_index, TableMapping.ToCommand(kind, entry, version, etag)).Result is TableResult.Done
            );
    }

    private sealed class SimulatedSilo : IMembershipReads, IClusterMembershipService
    {
        private readonly Voters _voters;
        private readonly LeasedMembershipTable _table;
        private readonly LeaseKeeper _keeper;
        private TaskCompletionSource<IReadOnlyList<MembershipLeaseRow>>? _question;
        private MembershipLeaseRow[]? _answer;
        private long _frozenAt;
        private TimeSpan _frozenFor;

        public SimulatedSilo(int port, Voters voters, TimeProvider clock)
        {
            var declarations = new DeathDeclarations(clock);
            _voters = voters;
            Address = SiloAddress.New(IPAddress.Loopback, port, 1);
            Lease = SiloLeaseTests.Lease(clock, Length);
            _table = new(
                (IMembershipTable)voters,
                Lease,
                declarations,
                Address,
                clock,
                NullLogger<LeasedMembershipTable>.Instance
            );
            _keeper = new(
                this,
                Lease,
                declarations,
                Evicted,
                this,
                Address,
                new NoTimeouts(),
                NullLogger<LeaseKeeper>.Instance
            );
            var row = new MembershipEntry { SiloAddress = Address, Status = SiloStatus.Active };
            Assert.True(_table.InsertRow(row, TableMapping.ToData(voters.View).Version.Next()).IsCompletedSuccessfully);
        }

        public SiloAddress Address { get; }

        public SiloLease Lease { get; }

        public EvictedSenders Evicted { get; } = new();

        public ClusterMembershipSnapshot CurrentSnapshot { get; } = new([], new MembershipVersion(1));

        public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

        public void Step(Random random, SiloAddress other)
        {
            if (Lease.Since(_frozenAt) < _frozenFor)
            {
                return;
            }

            switch (random.Next(100))
            {
                case < 4:
                    _frozenAt = Lease.Now();
                    _frozenFor = 2 * Length * random.NextDouble();
                    break;
                case < 6 when !other.Equals(Address):
                    Assert.True(TryKill(other).IsCompletedSuccessfully);
                    break;
                default:
                    Renew();
                    break;
            }
        }

        public Task<IReadOnlyList<MembershipLeaseRow>> ReadAsync(CancellationToken cancellationToken)
        {
            _question = new();
            return _question.Task;
        }

        public ValueTask Refresh(MembershipVersion minimumVersion, CancellationToken cancellationToken) => default;

        // As Orleans does it, without the votes.
        public Task<bool> TryKill(SiloAddress siloAddress)
        {
            var read = TableMapping.ToData(_voters.View);
            var (entry, etag) = read.TryGet(siloAddress)!;
            entry.Status = SiloStatus.Dead;
            return _table.UpdateRow(entry, etag, read.Version.Next());
        }

        // A renewal takes three steps: the question, the voters' read, and the arrival of the answer.
        private void Renew()
        {
            if (_question is not { Task.IsCompleted: false })
            {
                _answer = null;
                _keeper.RenewAsync().Ignore();
            }
            else if (_answer is null)
            {
                _answer =
                [
                    .. _voters.View.Rows.Values.Select(static row => new MembershipLeaseRow(
                        row.Silo,
                        (SiloStatus)row.Status,
                        new(row.FaultZone)
                    )),
                ];
            }
            else
            {
                _question.SetResult(_answer);
            }
        }
    }

    /// <summary>The silo awaits each answer, however late it comes.</summary>
    private sealed class NoTimeouts : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }
}
