using System.Collections.Concurrent;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Admits one <b>insert</b> of a state at a time, which is a write of the mirror without an ETag
/// (docs/safety/moves.md#move-copies). A storage that deletes cleared states accepts a delayed insert after any number
/// of later changes. So the state's group counts each insert before it is sent, and again when its outcome is known.
/// While that number is odd, no other mirror writes the state, which therefore stays pending.
/// </summary>
internal sealed class MirrorInsertGate(ProviderMove move)
{
    /// <summary>An insert that has not arrived after so long is taken to be lost.</summary>
    public static readonly TimeSpan ArrivalLimit = TimeSpan.FromMinutes(1);

    // A silo that has stalled for longer since it was admitted sends no insert.
    private static readonly TimeSpan SendLimit = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<RaftStateId, InDoubtInsert> _doubts = new();
    private volatile int _round;

    /// <summary>How many states wait on this silo for an insert whose outcome is unknown.</summary>
    public int Awaited => _doubts.Count;

    /// <summary>The number with which the mirror may write a pending state; null if it may not in this round.</summary>
    /// <exception cref="RaftException">The state waits for an insert that has failed again on this silo.</exception>
    public async Task<ulong?> AdmitAsync(
        RaftStateId id,
        StateClass type,
        (NonRaftState Target, MovedRecord Found) read,
        CancellationToken cancellationToken
    )
    {
        var known = read.Found.Mirrored ?? default;
        if (!known.IsInserting && read.Target.HasETag)
        {
            return known.Inserts;
        }

        // Read after the number. So an insert is admitted only while there is no row, and a row shows that it has arrived.
        var hasRow = (await type.ReadAsync(move.Other, id, cancellationToken)).HasETag;
        if (known.IsInserting)
        {
            var doubt = Observe(id, known.Inserts);
            if (hasRow || move.Time.GetElapsedTime(doubt.Since) >= ArrivalLimit)
            {
                await TryCountAsync(read.Found, known.Inserts, cancellationToken);
            }

            return hasRow || doubt.Cause is null ? null : throw new RaftException(doubt.Cause);
        }

        var deadline = Deadline.After(SendLimit, move.Time);
        if (hasRow || !await TryCountAsync(read.Found, known.Inserts, cancellationToken))
        {
            return null;
        }

        if (deadline.HasPassed)
        {
            await TryCountAsync(read.Found, known.Inserts + 1, cancellationToken);
            return null;
        }

        return known.Inserts + 1;
    }

    /// <summary>
    /// Records an insert's failure. If the state has waited for an earlier insert until the last round, the cause is reported
    /// for as long as it waits again. A single failure does not show that the move is stuck.
    /// </summary>
    public void OnFailed(RaftStateId id, ulong number, string cause) =>
        _doubts[id] = new(number, move.Time.GetTimestamp(), _round, _doubts.ContainsKey(id) ? cause : null);

    /// <summary>Forgets the states that the mirror's last round has not found waiting.</summary>
    public void EndRound()
    {
        var ended = Interlocked.Increment(ref _round) - 1;
        foreach (var doubt in _doubts.Where(one => one.Value.Round != ended))
        {
            _doubts.TryRemove(doubt);
        }
    }

    // The time counts from this silo's first look, so it needs no other silo's clock.
    private InDoubtInsert Observe(RaftStateId id, ulong number) =>
        _doubts[id] =
            _doubts.TryGetValue(id, out var known) && known.Number == number
                ? known with
                {
                    Round = _round,
                }
                : new(number, move.Time.GetTimestamp(), _round, Cause: null);

    private async Task<bool> TryCountAsync(MovedRecord found, ulong number, CancellationToken cancellationToken)
    {
        byte[] body = [.. new MirroredVersion { Inserts = number }.Encode(), .. found.Location.Key];
        var message = new MoveMessage(MoveMessageKind.CountInsert, found.Location.Slot, found.Gate, body);
        return (await move.Groups.SendAsync(message, cancellationToken)).Result is GrainResult.Written;
    }

    private sealed record InDoubtInsert(ulong Number, long Since, int Round, string? Cause);
}
