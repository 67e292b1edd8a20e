using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.UniqueRequest.Types.Kind;
using Result = Orleans.Raft.Wire.UniqueResult.Types.Kind;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// One operation's attempts to reserve values against other states (docs/safety/unique.md#reservations). Two writers
/// that fence each other at once would both begin again. So before a fence, it leaves a recent writer time to finish,
/// which is random and grows with each attempt.
/// </summary>
internal sealed class Contest(ReservationGroups groups, CancellationToken cancellationToken)
{
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(500));
    private static readonly TimeSpan Recent = TimeSpan.FromSeconds(2);

    private readonly Deadline _deadline = Deadline.After(groups.Indexes.Budget.Timeout, groups.Indexes.Budget.Time);
    private int _attempts;

    /// <summary>Reserves values. A reply is <c>Done</c>, or <c>Held</c> with the state that has the value.</summary>
    /// <exception cref="RaftException">A group could not answer, or the time is up.</exception>
    public async Task<ReservationReply[]> ReserveAsync(StoredIndex index, IReadOnlyList<Reservation> wanted)
    {
        var replies = new ReservationReply[wanted.Count];
        var replaced = new Reservation?[wanted.Count];
        for (var open = Enumerable.Range(0, wanted.Count).ToList(); open.Count > 0; )
        {
            var items = open.ConvertAll(at =>
                replaced[at] is { } unused ? new Reservation(wanted[at]) { Version = unused.Version } : wanted[at]
            );
            foreach (var (at, reply) in open.Zip(await groups.SendAsync(Kind.Reserve, index, items, cancellationToken)))
            {
                replies[at] = reply;
            }

            // A read is enough to find that a value is in use, which is the usual case.
            open.RemoveAll(at => replies[at].Kind is Result.Done);
            await AskOwnersAsync(Kind.Inspect, open);
            if (open.Count > 0)
            {
                await PauseAsync(index, mayHurry: !open.Exists(at => IsRecent(replies[at].Found!)));
                await AskOwnersAsync(Kind.Fence, open);
                open.ForEach(at => replaced[at] = replies[at].Kind is Result.Free ? replies[at].Found : null);
            }
        }

        return replies;

        async Task AskOwnersAsync(Kind kind, List<int> open)
        {
            if (open.Count == 0)
            {
                return;
            }

            var found = open.ConvertAll(at => replies[at].Found!);
            foreach (var (at, owner) in open.Zip(await groups.SendAsync(kind, index, found, cancellationToken)))
            {
                replies[at] = replies[at] with { Kind = owner.Kind };
            }

            open.RemoveAll(at => replies[at].Kind is Result.Held);
        }
    }

    /// <summary>Counts an attempt that has failed, and waits unless it is the first and nothing competes.</summary>
    /// <exception cref="RaftBusyException">The time is up.</exception>
    public async Task PauseAsync(StoredIndex index, bool mayHurry)
    {
        var attempt = _attempts++;
        if (
            !(mayHurry && attempt == 0)
            && !await _deadline.TryPauseAsync(
                Pauses.After(attempt) * (1 + Platform.Current.Random.NextDouble()),
                cancellationToken
            )
        )
        {
            throw new RaftBusyException(
                $"A value of the unique index '{index.Name}' could not be reserved within "
                    + $"{groups.Indexes.Budget.Timeout}. Other writes compete for it, or the state that had it last "
                    + "waits for its index entries. Nothing was written. Try again."
            );
        }
    }

    private bool IsRecent(Reservation found) =>
        found.Stamp > groups.Indexes.Budget.Time.GetUtcNow().UtcTicks - Recent.Ticks;
}
