namespace Orleans.Raft.Testing;

/// <summary>An operation that a run has seen, counted for its grain and for the grain's type.</summary>
internal sealed record SeenOperation(GrainId Grain, StoryOperationId ByKey, StoryOperationId ByType, bool IsFaulted);

/// <summary>One run of a story: counts its operations, and gives those that the plan names their faults.</summary>
/// <remarks>
/// A late write arrives just before the next write of its state, which is after the grain has had every chance to read
/// the old one, or else when everything has drained. A held delivery waits until the grains have been idle for a second.
/// </remarks>
internal sealed class StoryRun(FaultPlan plan, Func<GrainId, bool> isOfApplication, RunOperations work, Waits waits)
{
    private static readonly TimeSpan HoldAtRest = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<(string Grain, OperationKind Kind), int> _counts = [];
    private readonly HashSet<(GrainId, string)> _called = [];
    private readonly List<SeenOperation> _seen = [];
    private readonly List<(Operation Operation, RaftFault Fault)> _injected = [];

    /// <summary>The operations so far, in their order.</summary>
    public SeenOperation[] Seen
    {
        get
        {
            lock (_gate)
            {
                return [.. _seen];
            }
        }
    }

    /// <summary>Whether every fault of the plan has hit its operation.</summary>
    public bool IsComplete => Seen.Count(static one => one.IsFaulted) == plan.Faults.Count;

    /// <summary>Whether the plan keeps a write or a delivery back now.</summary>
    public bool IsHolding
    {
        get
        {
            lock (_gate)
            {
                return _injected.Exists(static one => one.Fault.IsHolding);
            }
        }
    }

    /// <summary>True once for each method of a grain.</summary>
    public bool IsFirstCall(GrainId grain, string method)
    {
        lock (_gate)
        {
            return _called.Add((grain, method));
        }
    }

    /// <inheritdoc cref="RaftFaults.DecideAsync"/>
    public async Task<Injection?> DecideAsync(Operation operation)
    {
        if (!isOfApplication(operation.Grain))
        {
            return null;
        }

        await ReleaseAsync(earlier => earlier.IsWrite && earlier == operation);
        lock (_gate)
        {
            var byKey = Count($"{operation.Grain}", operation.Kind);
            var byType = Count($"{operation.Grain.Type}{StoryOperationId.AnyKey}", operation.Kind);
            var planned = plan.Faults.FirstOrDefault(one => one.Point == byKey || one.Point == byType);
            _seen.Add(new(operation.Grain, byKey, byType, IsFaulted: planned is not null));
            if (planned is null)
            {
                return null;
            }

            var fault = new RaftFault($"{planned}", planned.Kind, waits);
            _injected.Add((operation, fault));
            if (fault.Kind is FaultKind.Held)
            {
                ReleaseLaterAsync(fault).Ignore();
            }

            return new Injection(fault, planned.Deactivates);
        }
    }

    /// <summary>Lets everything continue that the plan keeps back.</summary>
    public Task ReleaseAllAsync() => ReleaseAsync(static _ => true);

    private async Task ReleaseLaterAsync(RaftFault fault)
    {
        await work.WaitForRestAsync(HoldAtRest, CancellationToken.None);
        await fault.ReleaseAsync();
    }

    private Task ReleaseAsync(Func<Operation, bool> isChosen)
    {
        lock (_gate)
        {
            return Task.WhenAll(
                _injected
                    .Where(one => one.Fault.Kind is FaultKind.Late or FaultKind.Held && isChosen(one.Operation))
                    .Select(static one => one.Fault.ReleaseAsync())
            );
        }
    }

    private StoryOperationId Count(string grain, OperationKind kind) =>
        new(grain, kind, _counts[(grain, kind)] = _counts.GetValueOrDefault((grain, kind)) + 1);
}
