using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Tests.Hosting;

public sealed class BackgroundWorkTests
{
    private readonly BackgroundWork _work = new(new FakeTimeProvider());
    private readonly Lifecycle _silo = new();

    [Fact]
    public async Task A_failure_that_the_work_has_not_handled_is_thrown_by_the_stop()
    {
        _work.RunFrom(_silo, "work", 0, static () => throw new InvalidDataException());
        await _silo.Observer.OnStart();
        await Assert.ThrowsAsync<InvalidDataException>(() => _silo.Observer.OnStop());
    }

    [Fact]
    public async Task Work_that_ends_by_its_cancellation_has_not_failed()
    {
        _work.RunFrom(_silo, "work", 0, () => new TaskCompletionSource().Task.WaitAsync(_work.Stopping));
        await _silo.Observer.OnStart();
        Assert.Null(await Record.ExceptionAsync(() => _silo.Observer.OnStop()));
    }

    private sealed class Lifecycle : ISiloLifecycle
    {
        public ILifecycleObserver Observer { get; private set; } = null!;

        public int HighestCompletedStage => 0;

        public int LowestStoppedStage => 0;

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
        {
            Observer = observer;
            return Stream.Null;
        }
    }
}
