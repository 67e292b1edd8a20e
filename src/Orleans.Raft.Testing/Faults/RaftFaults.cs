namespace Orleans.Raft.Testing;

/// <summary>
/// Makes single writes and deliveries of a <see cref="RaftTestCluster"/> fail. Each fault hits one operation, and several
/// faults for one grain or stream hit its operations in order. A fault that has hit nothing fails the next
/// <see cref="RaftTestCluster.ResetAsync"/>, or the cluster's disposal.
/// </summary>
public sealed class RaftFaults
{
    private readonly Waits _waits;
    private readonly TestErrors _errors = new();
    private readonly Lock _gate = new();
    private readonly List<(Func<Operation, bool> Matches, RaftFault Fault)> _waiting = [];
    private readonly List<RaftFault> _reached = [];

    internal RaftFaults(Waits waits) => _waits = waits;

    /// <summary>The run of an exploration that is under way; null if there is none.</summary>
    internal StoryRun? Run { get; set; }

    /// <summary>What the grains do in that run, from its arrangement to its last check; null if there is none.</summary>
    internal RunOperations? Work { get; set; }

    /// <summary>While true, deliveries succeed without reaching their subscribers.</summary>
    internal bool DiscardsEvents { get; set; }

    /// <summary>Makes a grain's next write or clear fail.</summary>
    /// <param name="grain">The grain.</param>
    /// <param name="fault">How it fails.</param>
    /// <param name="stateName">Only a write of this state; null for any state of the grain.</param>
    public RaftFault FailNextWrite(IAddressable grain, RaftWriteFault fault, string? stateName = null)
    {
        ArgumentNullException.ThrowIfNull(grain);
        if (!Enum.IsDefined(fault))
        {
            throw new ArgumentOutOfRangeException(nameof(fault), fault, "This is no fault of a write.");
        }

        var id = grain.GetGrainId();
        return Add($"next write of {id}{(stateName is null ? "" : $", state {stateName}")}", (FaultKind)fault, next =>
            next.IsWrite && next.Grain == id && (stateName is null || next.StateName == stateName)
        );
    }

    /// <summary>
    /// Delivers a Raft stream's next events to a grain twice, as after the loss of a silo: the grain handles them, its
    /// answer is lost, and its next activation gets them again.
    /// </summary>
    /// <param name="stream">The stream.</param>
    /// <param name="subscriber">Only a delivery to this grain; null for the first grain that gets one.</param>
    public RaftFault RepeatNextDelivery(StreamId stream, IAddressable? subscriber = null) =>
        AddForDelivery(stream, subscriber?.GetGrainId(), FaultKind.Repeated);

    /// <summary>
    /// Keeps a Raft stream's next events from a grain until <see cref="RaftFault.ReleaseAsync"/>. Its later events of that
    /// stream wait behind them.
    /// </summary>
    /// <inheritdoc cref="RepeatNextDelivery" path="/param"/>
    public RaftFault HoldNextDelivery(StreamId stream, IAddressable? subscriber = null) =>
        AddForDelivery(stream, subscriber?.GetGrainId(), FaultKind.Held);

    /// <summary>Decides what happens to an operation; null if nothing does.</summary>
    internal async ValueTask<Injection?> DecideAsync(Operation operation)
    {
        var planned = Run is { } run ? await run.DecideAsync(operation) : null;
        lock (_gate)
        {
            var first = _waiting.FindIndex(rule => rule.Matches(operation));
            if (planned is not null || first < 0)
            {
                return planned;
            }

            var fault = _waiting[first].Fault;
            _waiting.RemoveAt(first);
            _reached.Add(fault);
            return new Injection(fault);
        }
    }

    /// <summary>A delivery that the test holds; null if there is none.</summary>
    internal RaftFault? FindHeld()
    {
        lock (_gate)
        {
            return _reached.Find(static fault => fault is { Kind: FaultKind.Held, IsHolding: true });
        }
    }

    /// <summary>Forgets all faults, and lets held deliveries go. Returns the error about those that have hit nothing.</summary>
    internal InvalidOperationException? Clear()
    {
        lock (_gate)
        {
            var unused = string.Join("; ", _waiting.Select(static rule => rule.Fault));
            foreach (var fault in _reached.Where(static fault => fault is { Kind: FaultKind.Held, IsHolding: true }))
            {
                fault.Release().Ignore();
            }

            _waiting.Clear();
            _reached.Clear();
            var own = _errors.Last;
            return unused.Length == 0
                ? null
                : new InvalidOperationException(
                    (own is null ? "" : $"The test has thrown {own.GetType().Name}: {own.Message}\n")
                        + $"The test has asked for faults that have hit nothing: {unused}. Check that the grain writes to a "
                        + "Raft provider or subscribes to a Raft stream, and that the test has not failed before that.",
                    own
                );
        }
    }

    private RaftFault AddForDelivery(StreamId stream, GrainId? subscriber, FaultKind kind) =>
        Add($"next delivery of {stream}{(subscriber is null ? "" : $" to {subscriber}")}", kind, next =>
            next.Stream == stream && (subscriber is null || next.Grain == subscriber)
        );

    private RaftFault Add(string target, FaultKind kind, Func<Operation, bool> matches)
    {
        var fault = new RaftFault($"{target}: {kind}", kind, _waits);
        _errors.Watch();
        lock (_gate)
        {
            _waiting.Add((matches, fault));
        }

        return fault;
    }
}
