using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Replicas, clients, sessions and codecs as silos run them, on one thread under a virtual clock, while a seed draws what
/// the network and the processes do: items lost, late and doubled, silos cut off in one direction or both, restarts, cut
/// logs, disks and state stores that fall behind. Each command adds one, so that its answer is its place in the history.
/// </summary>
public sealed class HostingHistoryTests(ITestOutputHelper output)
{
    private const int Steps = 400;

    [Fact]
    public void Every_command_is_done_once_and_no_read_is_stale_whatever_the_network_and_the_processes_do()
    {
        var given = Environment.GetEnvironmentVariable("ORLEANS_RAFT_HOSTING_SEED");
        var first = int.TryParse(given, out var one) ? one : Environment.TickCount & 0xFFFFFF;
        var seeds = int.TryParse(Environment.GetEnvironmentVariable("ORLEANS_RAFT_HOSTING_SEEDS"), out var more)
            ? more
            : 12;

        // With the test runner's context what waits for a disk would go on on another thread.
        SynchronizationContext.SetSynchronizationContext(null);
        for (var seed = first; seed < first + seeds; seed++)
        {
            var run = new Run(seed);
            try
            {
                run.Go();
            }
            catch (Exception)
            {
                output.WriteLine($"ORLEANS_RAFT_HOSTING_SEED={seed} repeats it: {run}");
                throw;
            }

            output.WriteLine($"seed {seed}: {run}");
        }
    }

    private sealed class Run
    {
        private readonly Random _random;
        private readonly MiniCluster _cluster;
        private readonly Queue<(int From, int To, ChannelItem Item)> _late = new();
        private readonly List<(int Silo, Task<long> Answer)> _adds = [];
        private readonly List<(int Silo, Task<long> Answer, long Least)> _reads = [];
        private readonly bool[,] _isCut = new bool[4, 4];
        private readonly bool[] _isSlow = new bool[4];
        private int _lossPercent;
        private int _lost;
        private int _restarts;

        public Run(int seed)
        {
            _random = new Random(seed);
            var sleepAfterTicks = _random.Next(2) * 30;
            var (isStored, gathers) = (_random.Next(2) == 0, _random.Next(2) == 0);
            _cluster = new MiniCluster(isStored, sleepAfterTicks: sleepAfterTicks, seed: seed, node: config =>
                config with
                {
                    CoalesceAppends = gathers,
                    DeferCommitNews = gathers,
                }
            );
        }

        public void Go()
        {
            _cluster.Passes = Pass;
            for (var silo = 1; silo <= 3; silo++)
            {
                _cluster.Disks[silo].ContinuesAtOnce = true;
            }

            for (var step = 0; step < Steps; step++)
            {
                Do(_random.Next(100), 1 + _random.Next(3));
                Delay(_random.Next(100), 1 + _random.Next(3));
            }

            for (var silo = 1; silo <= 3; silo++)
            {
                GoOn(silo);
            }

            Array.Clear(_isCut);
            _cluster.Passes = (_, _, _) => true;
            _cluster.TickUntil(() =>
                _adds.TrueForAll(static add => add.Answer.IsCompleted)
                && _reads.TrueForAll(static read => read.Answer.IsCompleted)
            );
            Judge(_cluster.Finish(_cluster.AddAsync(1 + _random.Next(3), 1)) - 1);
            CompareStates();
        }

        public override string ToString() =>
            $"{_adds.Count} adds, {_reads.Count} reads, {_lost} of unknown outcome by {_restarts} restarts";

        private bool Pass(int from, int to, ChannelItem item)
        {
            if (_isCut[from, to] || _random.Next(100) < _lossPercent)
            {
                return false;
            }

            var chance = _random.Next(100);
            if (chance < 6)
            {
                _late.Enqueue((from, to, item));
            }

            return chance >= 3;
        }

        private void Do(int what, int silo)
        {
            switch (what)
            {
                case < 35:
                    _adds.Add((silo, _cluster.AddAsync(silo, 1)));
                    break;
                case < 50:
                    _reads.Add((silo, _cluster.ReadAsync(silo), Known()));
                    break;
                case < 85:
                    _cluster.Tick();
                    break;
                case < 90 when _late.TryDequeue(out var late):
                    _cluster.Receive(late.From, late.To, late.Item);
                    break;
                case < 93:
                    Cut(silo, isWhole: _random.Next(2) == 0);
                    break;
                case < 95:
                    Array.Clear(_isCut);
                    _lossPercent = _random.Next(3) * 5;
                    break;
                case < 97:
                    Restart(silo);
                    break;
                case < 98 when !_isSlow[silo] && _cluster.Silos[silo].Replica!.CompactableEntries > 0:
                    _cluster.Compact(silo);
                    break;
                case < 99:
                    _ = _cluster.Silos[silo].Replica!.TransferAsync(new ReplicaId((silo % 3) + 1));
                    break;
                case < 100:
                    _ = Mark(silo);
                    break;
            }

            _cluster.Settle();
        }

        // Log and state store of a silo take what they are given, and are done with it later.
        private void Delay(int what, int silo)
        {
            switch (what)
            {
                case < 4:
                    _isSlow[silo] = true;
                    _cluster.Disks[silo].Hang();
                    break;
                case < 8:
                    _isSlow[silo] = _cluster.LateStates[silo].IsLate = true;
                    break;
                case < 20:
                    _cluster.LateStates[silo].LetGo(1);
                    break;
                case < 28:
                    GoOn(silo);
                    break;
            }

            _cluster.Settle();
        }

        private void GoOn(int silo)
        {
            _isSlow[silo] = _cluster.LateStates[silo].IsLate = false;
            _cluster.LateStates[silo].LetGo();
            _cluster.Disks[silo].LetGo();
            _cluster.Settle();
        }

        // One direction of one link, or all that a silo hears and says.
        private void Cut(int silo, bool isWhole)
        {
            var next = 1 + (silo % 3);
            _isCut[silo, next] = true;
            if (isWhole)
            {
                var last = 6 - silo - next;
                _isCut[next, silo] = _isCut[silo, last] = _isCut[last, silo] = true;
            }
        }

        // The largest sum that somebody was told: no read that begins now may be behind it.
        private long Known() =>
            _adds
                .Select(static add => add.Answer)
                .Concat(_reads.Select(static read => read.Answer))
                .Where(static answer => answer.IsCompletedSuccessfully)
                .Select(static answer => answer.Result)
                .DefaultIfEmpty()
                .Max();

        // Whoever asked on the silo is gone with it: nobody knows what became of that.
        private void Restart(int silo)
        {
            _restarts++;
            _lost += _adds.RemoveAll(add => add.Silo == silo && !add.Answer.IsCompleted);
            _reads.RemoveAll(read => read.Silo == silo && !read.Answer.IsCompleted);
            if (_random.Next(2) == 0)
            {
                // What was on its way to the disk has got there.
                _cluster.Disks[silo].LetGo();
            }

            _cluster.Restart(silo);
            GoOn(silo);

            // Channels deliver nothing to another life, nor from one.
            for (var i = _late.Count; i > 0; i--)
            {
                if (_late.Dequeue() is var late && late.From != silo && late.To != silo)
                {
                    _late.Enqueue(late);
                }
            }
        }

        private Guid Mark(int silo)
        {
            var bytes = new byte[16];
            _random.NextBytes(bytes);

            // Version 4, like the product's marks for checksums. Version 7 marks an audit, and gives no checksum.
            bytes[7] = 0x40;
            var mark = new Guid(bytes);
            _ = _cluster.Silos[silo].Replica!.ProposeChecksumAsync(mark);
            _cluster.Settle();
            return mark;
        }

        // Rows, and what is remembered of sessions: all of it is decided by the log alone.
        private void CompareStates()
        {
            _cluster.TickUntil(() => _cluster.Leader is not null);
            var mark = Mark(_cluster.Leader!.Value);
            var checksums = Enumerable.Range(1, 3).Select(silo => _cluster.Silos[silo].Replica!.ChecksumAsync(mark));
            Assert.Single(_cluster.Finish(Task.WhenAll(checksums)).Distinct());
        }

        private void Judge(long sum)
        {
            var done = _adds.Where(static add => add.Answer.IsCompletedSuccessfully).ToList();
            var places = done.Select(static add => add.Answer.Result).ToList();
            var unknown = _adds.Count(static add => add.Answer.Exception?.InnerException is OutcomeUnknownException);
            _lost += unknown;
            Assert.Equal(places.Count, places.Distinct().Count());
            Assert.InRange(sum, places.Count, places.Count + _lost);
            foreach (var (_, answer, least) in _reads.Where(static read => read.Answer.IsCompletedSuccessfully))
            {
                Assert.InRange(answer.Result, least, sum);
            }
        }
    }
}
