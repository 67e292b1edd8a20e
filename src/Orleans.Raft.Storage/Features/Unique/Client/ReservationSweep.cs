using Google.Protobuf;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.UniqueRequest.Types.Kind;
using Result = Orleans.Raft.Wire.UniqueResult.Types.Kind;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// Works off the reviews of one index in one group. It deletes a reservation whose state lacks the value, under the
/// same rules by which a writer replaces one. So it may stop anywhere, and overlap with itself.
/// </summary>
internal sealed class ReservationSweep(ReservationGroups groups, StoredIndex index)
{
    private ByteString _cursor = ByteString.Empty;

    /// <summary>The query for the next reviews, which a replica that lags may answer.</summary>
    public byte[] Query =>
        UniqueRows.Encode(
            new UniqueRequest
            {
                Kind = Kind.Reviews,
                Index = index.Id,
                Cursor = _cursor,
            }
        );

    /// <summary>Handles the answer to <see cref="Query"/>. Returns whether more reviews follow.</summary>
    public async Task<bool> StepAsync(UniqueAnswer page, CancellationToken stopping)
    {
        var reviews = page.Results.Select(static one => one.Found).ToList();
        var undecided = new HashSet<ByteString>();
        var found = await groups.SendAsync(Kind.Find, index, reviews, stopping);
        var unused = await KeepFreeAsync(
            Kind.Inspect,
            [.. found.Select(static one => one.Found).OfType<Reservation>()]
        );
        await groups.SendAsync(Kind.Release, index, await KeepFreeAsync(Kind.Fence, unused), stopping);
        await groups.SendAsync(Kind.Dismiss, index, reviews.FindAll(one => !undecided.Contains(one.Value)), stopping);
        _cursor = page.Cursor;
        return !_cursor.IsEmpty;

        async Task<List<Reservation>> KeepFreeAsync(Kind kind, List<Reservation> some)
        {
            var results = some.Zip(await groups.SendAsync(kind, index, some, stopping))
                .ToLookup(static pair => pair.Second.Kind, static pair => pair.First);
            undecided.UnionWith(results[Result.Unknown].Select(static one => one.Value));
            return [.. results[Result.Free]];
        }
    }
}
