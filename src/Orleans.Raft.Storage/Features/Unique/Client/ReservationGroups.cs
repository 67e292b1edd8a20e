using Google.Protobuf;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.UniqueRequest.Types.Kind;
using Result = Orleans.Raft.Wire.UniqueResult.Types.Kind;

namespace Orleans.Raft.Storage.Unique;

/// <summary>A group's answer to one item of a request.</summary>
/// <param name="Kind">What it has decided.</param>
/// <param name="Found">The reservation that it has found.</param>
/// <param name="IsComplete">Whether each stored value of the index has its reservation.</param>
internal readonly record struct ReservationReply(Result Kind, Reservation? Found, bool IsComplete);

/// <summary>Divides the items of a request among the groups that decide them, and follows splits.</summary>
internal sealed class ReservationGroups(IndexGroups groups)
{
    private const int MaxBytes = 32 << 10;

    public IndexGroups Indexes => groups;

    /// <summary>Returns the replies in the order of the items.</summary>
    /// <exception cref="RaftException">A group could not answer.</exception>
    public async Task<ReservationReply[]> SendAsync(
        Kind kind,
        StoredIndex index,
        IReadOnlyList<Reservation> items,
        CancellationToken cancellationToken
    )
    {
        var owners = await groups.OwnersAsync(cancellationToken);
        var replies = new ReservationReply[items.Count];
        await SendAllAsync(Enumerable.Range(0, items.Count), wait: null);
        return replies;

        ushort SlotOf(int at) => UniqueRows.SlotOf(kind, index.Id, items[at]);

        Task SendAllAsync(IEnumerable<int> places, SlotOwnerWait? wait) =>
            Task.WhenAll(
                places
                    .GroupBy(at => owners[SlotOf(at)])
                    .SelectMany(own => Divide(own, items).Select(some => SendSomeAsync(own.Key, some, wait)))
            );

        async Task SendSomeAsync(IRaftGroup group, List<int> places, SlotOwnerWait? wait)
        {
            var request = new UniqueRequest { Kind = kind, Index = index.Id };
            request.States = kind is Kind.Inspect or Kind.Fence ? ByteString.CopyFrom(index.States) : ByteString.Empty;
            request.Items.Add(places.Select(at => items[at]));
            var answer = await SendAsync(group, request, cancellationToken);

            // A recovery may have lost reservations (docs/safety/unique.md#recovered-reservations).
            var isComplete = answer.IsComplete && answer.RecoveredAt >= groups.RecoveredAt;
            foreach (var (at, result) in places.Zip(answer.Results))
            {
                replies[at] = new(result.Kind, result.Found, isComplete);
            }

            if (places.FindAll(at => replies[at].Kind is Result.NotOwned) is [var first, ..] moved)
            {
                await owners.FollowAsync(group.Id, SlotOf(first), wait ??= owners.BeginWait(), cancellationToken);
                await SendAllAsync(moved, wait);
            }
        }
    }

    /// <summary>Sends a request to one group.</summary>
    /// <exception cref="RaftException">It could not answer.</exception>
    public static async Task<UniqueAnswer> SendAsync(
        IRaftGroup group,
        UniqueRequest request,
        CancellationToken cancellationToken
    )
    {
        var bytes = UniqueRows.Encode(request);
        try
        {
            return UniqueRows.DecodeAnswer(
                group.Id,
                await (
                    request.Kind is Kind.Find or Kind.Inspect
                        ? group.ReadAsync(bytes, RaftReadOptions.Linearizable, cancellationToken)
                        : group.ProposeAsync(bytes, cancellationToken)
                )
            );
        }
        catch (OutcomeUnknownException unknown)
        {
            // None of these commands changes a state, so their callers have certainly written nothing.
            throw new RaftUnavailableException(
                $"Group {group.Id}, which a unique index needs, has not answered in time. No state was changed.",
                unknown
            );
        }
    }

    private static IEnumerable<List<int>> Divide(IEnumerable<int> places, IReadOnlyList<Reservation> items)
    {
        var some = new List<int>();
        var bytes = 0;
        foreach (var at in places)
        {
            if (bytes >= MaxBytes)
            {
                yield return some;
                some = [];
                bytes = 0;
            }

            some.Add(at);
            bytes += items[at].CalculateSize();
        }

        yield return some;
    }
}
