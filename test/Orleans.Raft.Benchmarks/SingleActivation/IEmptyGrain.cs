using Orleans.Placement;

namespace Orleans.Raft.Benchmarks.SingleActivation;

/// <summary>Answers, and does nothing else.</summary>
public interface IEmptyGrain : IGrainWithIntegerKey
{
    Task Call();
}

/// <summary>On the silo of its caller.</summary>
public interface INearGrain : IEmptyGrain
{
    /// <summary>Answers in a later turn, as a method does that has to wait.</summary>
    Task Yield();
}

/// <summary>On any silo, whatever the load is while the benchmark runs.</summary>
public interface IAnyGrain : IEmptyGrain;

[PreferLocalPlacement]
public sealed class NearGrain : Grain, INearGrain
{
    public Task Call() => Task.CompletedTask;

    public async Task Yield() => await Task.Yield();
}

[RandomPlacement]
public sealed class AnyGrain : Grain, IAnyGrain
{
    public Task Call() => Task.CompletedTask;
}
