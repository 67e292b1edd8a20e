using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>When a provider's background work rests. The clock moves only in steps, so a rest does not end.</summary>
public sealed class RestingWorkTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Pacer _pacer;

    public RestingWorkTests() => _pacer = new Pacer(_time, static () => SiloLoad.MostRestraint);

    [Fact]
    public void A_copy_also_rests_after_states_that_were_copied_before()
    {
        var (visit, took) = (MoveOutcome.Absent with { HadRecord = true }, TimeSpan.FromMilliseconds(100));
        _time.Advance(took);
        Task[] rests = [.. Enumerable.Range(0, 64).Select(_ => MoveDriver.RestAsync(_pacer, visit, took, default))];
        Assert.False(rests[^1].IsCompleted);
    }
}
