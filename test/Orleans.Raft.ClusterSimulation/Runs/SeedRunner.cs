using System.Runtime.ExceptionServices;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Runs one world after another on the pool's worker, and watches it from the main thread.</summary>
internal sealed class SeedRunner
{
    // Real time in which a run must get to its next event.
    private static readonly TimeSpan StallLimit = TimeSpan.FromMinutes(5);

    private World? _world;

    public SeedRunner()
    {
        ThreadPool.GetMaxThreads(out var workers, out _);
        if (workers != 1)
        {
            throw new InvalidOperationException(
                $"The simulation needs a thread pool with one worker, and this one has {workers}."
            );
        }

        AppDomain.CurrentDomain.FirstChanceException += (_, thrown) =>
        {
            if (_world is { ExpectsSlips: false } && Outcomes.IsSlip(thrown.Exception))
            {
                _world.Fail($"{_world.Running.Name} has thrown {thrown.Exception}, at {Environment.StackTrace}");
            }
        };
        ExceptionHandling.SetUnhandledExceptionHandler(exception =>
        {
            _world?.Fail($"an exception would have ended the process of {_world.Running.Name}: {exception}");
            return _world is not null;
        });
    }

    /// <summary>False if the worker is stuck, so that no further world can run.</summary>
    public bool Run(World world, Func<World, Task> scenario)
    {
        SiloServices.Storage = SiloServices.UsualStorage;
        var ended = new ManualResetEventSlim();
        (_world = world).Start(() => scenario(world), ended.Set);
        for (var events = -1L; !ended.Wait(StallLimit); events = world.Events)
        {
            if (events == world.Events)
            {
                world.Fail($"{world.Running.Name} blocks its thread, or is in an endless loop");
                return false;
            }
        }

        return !world.IsSpinning;
    }
}
