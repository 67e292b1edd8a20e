using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Moves;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>When a provider's background work rests. The clock moves only in steps, so a rest does not end.</summary>
public sealed class RestingWorkTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Pacer _pacer;

    public RestingWorkTests() => _pacer = new Pacer(_time, static () => SiloLoad.MostRestraint);

    [Theory]
    [InlineData(59, 1)]
    [InlineData(61, 3)]
    public void A_purge_stops_resting_after_an_hour(int firstStepMinutes, int expectedSteps)
    {
        var steps = 0;
        _ = TombstonePurger.RunStepsAsync<int>([0], _ => StepAsync(), _pacer, _time, default);
        Assert.Equal(expectedSteps, steps);

        Task<bool> StepAsync()
        {
            _time.Advance(steps == 0 ? TimeSpan.FromMinutes(firstStepMinutes) : TimeSpan.FromSeconds(1));
            return Task.FromResult(++steps < 3);
        }
    }

    [Fact]
    public void A_copy_also_rests_after_states_that_were_copied_before()
    {
        var (visit, took) = (StateMoveOutcome.Absent with { HadRecord = true }, TimeSpan.FromMilliseconds(100));
        _time.Advance(took);
        Task[] rests = [.. Enumerable.Range(0, 64).Select(_ => MoveDriver.RestAsync(_pacer, visit, took, default))];
        Assert.False(rests[^1].IsCompleted);
    }
}
