using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Sorts each part of a listing by slot. States that are copied at the same time then mostly go to one group, and share
/// its entries, messages and syncs. A part ends early if the listing is slow or fails.
/// </summary>
internal static class ListingSlotSorter
{
    private const int MostStates = 2048;

    private static readonly TimeSpan LongestWait = TimeSpan.FromMilliseconds(250);

    public static async IAsyncEnumerable<RaftStateId> BySlotAsync(
        ProviderMove move,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await using var states = move.ListAsync(cancellationToken).GetAsyncEnumerator(cancellationToken);
        var part = new PriorityQueue<RaftStateId, int>();
        var next = states.MoveNextAsync().AsTask();
        var filling = default(Deadline);
        try
        {
            while (await next)
            {
                if (part.Count == 0)
                {
                    filling = Deadline.After(LongestWait, move.Time);
                }

                part.Enqueue(states.Current, await SlotOfAsync(states.Current, move.Router, cancellationToken));
                next = states.MoveNextAsync().AsTask();
                if (!next.IsCompleted)
                {
                    await next.CompletesWithinAsync(filling.Left, move.Time, cancellationToken);
                }

                var isWhole =
                    !next.IsCompletedSuccessfully || !await next || part.Count >= Platform.Current.Limit(MostStates);
                while (isWhole && part.TryDequeue(out var id, out _))
                {
                    yield return id;
                }
            }
        }
        finally
        {
            // An enumerator must not be disposed while it moves.
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async ValueTask<int> SlotOfAsync(RaftStateId id, GroupRouter router, CancellationToken token)
    {
        try
        {
            return (await router.LocateAsync(id.GrainId, id.StateName, token)).Slot;
        }
        catch (ArgumentException)
        {
            // The copy reports an invalid id, and continues with the others.
            return 0;
        }
    }
}
