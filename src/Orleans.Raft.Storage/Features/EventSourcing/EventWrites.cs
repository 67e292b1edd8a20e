using System.Globalization;
using System.Reflection;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.EventSourcing;

/// <summary>
/// Lets Orleans' event sourcing learn whether one activation's failed write was stored
/// (docs/safety/states.md#confirmed-events).
/// </summary>
/// <remarks>
/// <para>
/// Orleans flips a bit of the state with each write. After a failure it reads the state, and confirms the events if the
/// bit is as it has set it. That goes wrong in two ways. A write in doubt may be applied after that read. And the bit
/// belongs to the whole cluster, so the write of a second activation passes for the first one's.
/// </para>
/// <para>
/// So each write also leaves a <em>mark</em> of its activation and version. The marks are in the text that has the bit,
/// whose other entries every writer keeps. The read after a failure first resolves the doubt, and then sets the bit by
/// whether it finds the mark.
/// </para>
/// </remarks>
internal sealed class EventWrites(IGrainContext activation, string clusterId, ProviderOutbox? outbox)
{
    // Of so many activations, the state has the last mark.
    private const int MaxMarks = 4;
    private const char MarkStart = '~';

    private readonly string _own = string.Create(
        CultureInfo.InvariantCulture,
        $"{MarkStart}{Platform.Current.Id ^ (Platform.Current.NextSerial() << 40):x}."
    );
    private Failure? _failure;

    /// <summary>Whether this activation has read the state.</summary>
    public bool HasRead { get; private set; }

    private IEventLog? Log => field ??= activation.GetComponent<IEventLog>();

    /// <summary>Whether a class is one in which Orleans' event sourcing stores a state or a log.</summary>
    public static bool AreOf<T>() => Members<T>.Vector is not null && Members<T>.Version is not null;

    /// <summary>Clears a state, with the outbox's events.</summary>
    public async Task ClearAsync(RaftStateId id, Func<IAttachment?, Task> clear)
    {
        try
        {
            await clear(Attach(id, isClear: true));
        }
        catch (Exception exception) when (WriteOutcome.IsUnknown(exception, hasWidenedETag: null))
        {
            // Orleans keeps its view, and the next event would write all of it back.
            Log?.OnRefused(exception);
            throw;
        }

        Log?.OnCleared();
    }

    /// <summary>Marks a state, and writes it.</summary>
    /// <param name="id">Its name.</param>
    /// <param name="state">The state.</param>
    /// <param name="write">Writes it, with the outbox's events.</param>
    /// <param name="isInRaft">False if another storage may serve the write.</param>
    public async Task WriteAsync<T>(RaftStateId id, IGrainState<T> state, Func<IAttachment?, Task> write, bool isInRaft)
    {
        var etag = state.ETag;
        var entries = EntriesOf(state);
        var version = (int)Members<T>.Version!.GetValue(state.State)!;
        var others = entries.Where(one => one[0] is MarkStart && !one.StartsWith(_own, StringComparison.Ordinal));
        SetEntries(
            state,
            [.. entries.Where(static one => one[0] is not MarkStart), .. others.TakeLast(MaxMarks - 1), MarkOf(version)]
        );
        try
        {
            await write(Attach(id, isClear: false));
        }
        catch (Exception exception)
        {
            var isInDoubt = WriteOutcome.IsUnknown(exception, isInRaft ? state.ETag != etag : null);
            _failure = new(version, entries.Contains(clusterId), isInDoubt);
            if (!isInDoubt && exception is not InconsistentStateException && !WriteOutcome.IsPassing(exception))
            {
                Log?.OnRefused(exception);
            }

            throw;
        }

        Log?.OnStored();
    }

    /// <summary>Reads the state.</summary>
    /// <param name="state">Gets the state.</param>
    /// <param name="read">Reads it. It is told whether it must keep a write in doubt from being applied later.</param>
    public async Task ReadAsync<T>(IGrainState<T> state, Func<bool, Task> read)
    {
        await read(_failure is { IsInDoubt: true });
        HasRead = true;
        if (_failure is not { } failure)
        {
            return;
        }

        var entries = EntriesOf(state);
        var isStored = entries.Contains(MarkOf(failure.Version));
        var later = entries.Count(one =>
            one[0] is MarkStart && int.Parse(one.Split('.')[^1], CultureInfo.InvariantCulture) > failure.Version
        );
        if (failure.IsInDoubt && !isStored && later >= MaxMarks)
        {
            // The events must be neither confirmed nor written again. Orleans repeats this read until the activation
            // ends.
            var unknown = new OutcomeUnknownException(
                "Other activations have written this state so often that it no longer shows whether a write "
                    + "of this one was stored."
            );
            activation.Deactivate(new(DeactivationReasonCode.ApplicationError, unknown.Message));
            throw unknown;
        }

        SetEntries(
            state,
            [
                .. isStored == failure.Bit ? [clusterId] : Array.Empty<string>(),
                .. entries.Where(one => one != clusterId),
            ]
        );
        _failure = null;
        if (isStored)
        {
            Log?.OnStored();
        }
    }

    private EventOperation? Attach(RaftStateId id, bool isClear) =>
        Log?.Take(isClear) is [_, ..] events
            ? outbox!.BeginWrite(id, events, DeliveryContext.IsSet ? WriteOrigin.Delivery : WriteOrigin.Outside)
            : null;

    private static string[] EntriesOf<T>(IGrainState<T> state) =>
        ((string?)Members<T>.Vector!.GetValue(state.State) ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries);

    // Orleans looks at the first occurrence of the cluster's id, so the marks come last.
    private static void SetEntries<T>(IGrainState<T> state, string[] entries) =>
        Members<T>.Vector!.SetValue(state.State, string.Concat(entries.Select(static one => $",{one}")));

    private string MarkOf(int version) => string.Create(CultureInfo.InvariantCulture, $"{_own}{version}");

    private sealed record Failure(int Version, bool Bit, bool IsInDoubt);

    // Orleans' two classes have no common interface.
    private static class Members<T>
    {
        public static PropertyInfo? Vector { get; } = Find("WriteVector");

        public static PropertyInfo? Version { get; } = Find("GlobalVersion");

        private static PropertyInfo? Find(string name) =>
            DeclaredStates.KindOfStored(typeof(T)) is StateKind.EventSourced ? typeof(T).GetProperty(name) : null;
    }
}
