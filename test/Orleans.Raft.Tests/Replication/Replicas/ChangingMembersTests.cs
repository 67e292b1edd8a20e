using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What operators wish of the members of groups, on three silos in one process.</summary>
[Trait("Pace", "Light")]
public sealed class ChangingMembersTests : IAsyncLifetime, IDisposable
{
    private readonly LocalSilos _local = new(3);
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromSeconds(60));
    private readonly ManualResetEventSlim _mayApply = new(true);
    private readonly IHost[] _silos;

    public ChangingMembersTests() => _silos = [.. Enumerable.Range(0, 3).Select(Build)];

    public async Task InitializeAsync()
    {
        await Task.WhenAll(_silos.Select(silo => silo.StartAsync()));
        await Group(0).ProposeAsync(SumMachine.Bytes(1), _limit.Token);
    }

    public async Task DisposeAsync()
    {
        _mayApply.Set();
        foreach (var silo in _silos.Reverse())
        {
            await silo.StopAsync();
            silo.Dispose();
        }
    }

    public void Dispose()
    {
        _limit.Dispose();
        _mayApply.Dispose();
    }

    [Fact]
    public async Task Who_waits_for_a_replica_hears_that_somebody_has_removed_it_meanwhile()
    {
        // It never votes, since its silo is gone.
        await _silos[2].StopAsync();
        var seen = new Sight("s3");
        var adding = Group(0).AddReplicaAsync("s3", seen, _limit.Token);
        await seen.Task.WaitAsync(_limit.Token);
        await Group(0).RemoveReplicaAsync("s3", null, _limit.Token);
        var exception = await Assert.ThrowsAsync<RaftException>(() => adding);
        Assert.Contains("meanwhile", exception.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Silos_that_are_removed_at_the_same_time_do_not_keep_each_others_replicas()
    {
        await Group(1).ProposeAsync(SumMachine.Bytes(2), _limit.Token);
        var raft = _silos[2].Services.GetRequiredService<LocalRaft>();
        await Task.WhenAll(
            raft.Opened.Requests.RetireAsync("s1", _limit.Token),
            raft.Opened.Requests.RetireAsync("s2", _limit.Token)
        );

        await Until.TrueAsync(
            async () => (await raft.Management.GetStatusAsync()).SelectMany(group => group.Replicas).All(IsOnLast),
            "all replicas are on s3"
        );

        Assert.Equal(1, SumMachine.Number(await Group(0).ProposeAsync(SumMachine.Bytes(0), _limit.Token)));
        Assert.Equal(2, SumMachine.Number(await Group(1).ProposeAsync(SumMachine.Bytes(0), _limit.Token)));

        static bool IsOnLast(RaftReplicaStatus replica) => string.Equals(replica.Silo, "s3", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_is_given_replicas_although_the_state_machine_of_one_that_was_removed_hangs()
    {
        var hanging = _silos[0].Services.GetRequiredService<IRaftGroupFactory>().GetGroup("hangs on s2", 0);
        await hanging.ProposeAsync(SumMachine.Bytes(1), _limit.Token);
        await hanging.TransferLeadershipAsync("s1", _limit.Token);
        _mayApply.Reset();
        await hanging.ProposeAsync(SumMachine.Bytes(2), _limit.Token);
        await hanging.RemoveReplicaAsync("s2", null, _limit.Token);
        await Group(0).AddReplicaAsync("s2", null, _limit.Token);
    }

    private IRaftGroup Group(int index) =>
        _silos[0].Services.GetRequiredService<IRaftGroupFactory>().GetGroup("sum", index);

    private IHost Build(int number) => _local.Build(number, silo =>
        {
            silo.AddRaft(options => (options.InMemory, options.InitialSilos) = (true, ["s1", "s2", "s3"]));
            silo.AddRaftGroup<SumMachine>("sum", options => (options.Groups, options.ReplicationFactor) = (3, 1));
            silo.Services.AddRaftGroup(
                "hangs on s2",
                (_, _) => number == 1 ? new HangingMachine(_mayApply) : new SumMachine(),
                options => (options.Groups, options.ReplicationFactor) = (1, 3)
            );
        });

    /// <summary>Ends when a group's status shows a replica on a silo.</summary>
    private sealed class Sight(string silo) : IProgress<RaftGroupStatus>
    {
        private readonly TaskCompletionSource _seen = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Task => _seen.Task;

        public void Report(RaftGroupStatus value)
        {
            if (value.Replicas.Any(replica => string.Equals(replica.Silo, silo, StringComparison.Ordinal)))
            {
                _seen.TrySetResult();
            }
        }
    }
}
