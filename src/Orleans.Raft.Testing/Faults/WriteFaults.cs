using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Testing;

/// <summary>Carries out the faults of one silo's writes, at the place where its providers propose them to a group.</summary>
/// <remarks>
/// A fault only decides whether and when a command reaches the group, and what the provider hears. The real state machine
/// decides what becomes of the command, and the real provider what the grain gets.
/// </remarks>
internal sealed class WriteFaults(RaftFaults faults, TestSilos silos, IGrainContextAccessor contexts)
    : IWriteInterceptor
{
    private static readonly AsyncLocal<bool> Seeding = new();

    private volatile bool _isKilled;

    /// <summary>Exempts the writes of the calling async method from faults.</summary>
    public static void ExemptCaller() => Seeding.Value = true;

    /// <summary>The silo's code runs on for a moment after a kill, which must not reach the stored states.</summary>
    public void OnKilled() => _isKilled = true;

    /// <inheritdoc/>
    public async ValueTask<ReadOnlyMemory<byte>> ProposeAsync(
        InterceptedWrite write,
        CancellationToken cancellationToken
    )
    {
        var work = faults.Work;
        var writer = contexts.GrainContext;
        await Crashes.HaltAsync(writer);
        work?.OnEffect(write.Grain);
        if (faults.Run is null)
        {
            work?.Unwatched.Enqueue(write.Grain);
        }

        work?.Begin(isWrite: true);
        try
        {
            return await ProposeWithFaultAsync(write, work, cancellationToken);
        }
        finally
        {
            work?.End();
            await Crashes.HaltAsync(writer);
        }
    }

    private async ValueTask<ReadOnlyMemory<byte>> ProposeWithFaultAsync(
        InterceptedWrite write,
        RunOperations? work,
        CancellationToken cancellationToken
    )
    {
        if (_isKilled)
        {
            throw new RaftUnavailableException($"{write.Group.Id}: the test has killed this silo. It was not done.");
        }

        var injection = Seeding.Value ? null : await faults.DecideAsync(new(write.Grain, write.StateName, null));
        if (injection is not var (fault, deactivates))
        {
            return await write.ProposeAsync(cancellationToken);
        }

        if (deactivates)
        {
            bool IsDue(GrainId grain) =>
                (grain == write.Grain || silos.HasState(grain)) && work?.TryDeferDeactivation(grain) is not true;
            silos.DeactivateAsync(IsDue, CancellationToken.None).Ignore();
        }

        var cause = $"{write.Group.Id}: the test has injected the fault '{fault}'.";
        fault.OnReached(fault.Kind is FaultKind.Late ? () => SendLateAsync(write) : null);
        switch (fault.Kind)
        {
            case FaultKind.Unavailable:
                throw new RaftUnavailableException($"{cause} It was not done.");
            case FaultKind.Busy:
                throw new RaftBusyException($"{cause} It was not done.");
            case FaultKind.Conflict:
                await RewriteAsync(write, cancellationToken);
                return await write.ProposeAsync(cancellationToken);
            case FaultKind.UnknownApplied:
                await write.ProposeAsync(cancellationToken);
                break;
            case FaultKind.Crash or FaultKind.CrashBefore:
                if (fault.Kind is FaultKind.Crash)
                {
                    await write.ProposeAsync(cancellationToken);
                }
                else
                {
                    await Task.Delay(Crashes.AnswerTime, Waits.Time, cancellationToken);
                }

                if (contexts.GrainContext is { } writer)
                {
                    Crashes.CrashAsync(writer).Ignore();
                }

                break;
        }

        throw new OutcomeUnknownException($"{cause} It may have been done, or may yet be; read before you repeat it.");
    }

    // Gives the record a new version, as the write of a second activation would.
    private async Task RewriteAsync(InterceptedWrite write, CancellationToken cancellationToken)
    {
        var router = silos.RouterOf(write.Group.Id.Name);
        var location = await router.LocateAsync(write.Grain, write.StateName, cancellationToken);
        var found = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
        await router.ProposeAsync(location, GroupRouter.RewriteOf(location, found), cancellationToken);
    }

    // Through a silo that runs now, since the writer's may have been killed.
    private async Task<bool> SendLateAsync(InterceptedWrite write)
    {
        var router = silos.RouterOf(write.Group.Id.Name);
        var location = await router.LocateAsync(write.Grain, write.StateName, CancellationToken.None);
        var answer = await router.ProposeAsync(location, write.Command, CancellationToken.None);
        return answer.Result is GrainResult.Written or GrainResult.Cleared;
    }
}
