using Google.Protobuf;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Duplicate = Orleans.Raft.Wire.UniqueProgress.Types.Duplicate;
using Kind = Orleans.Raft.Wire.UniqueRequest.Types.Kind;
using Result = Orleans.Raft.Wire.UniqueResult.Types.Kind;
using Stage = Orleans.Raft.Wire.UniqueProgress.Types.Stage;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// Makes an index unique whose states have values without reservations (docs/safety/unique.md#unique-builds).
/// </summary>
/// <remarks>
/// Once the index is built and all silos declare it, each group begins to guard it, and so takes no further such value.
/// A walk through the group's entries then reserves those that it has. An entry whose value another state has is
/// listed, and tried again until one of the two has changed. When all groups are done, each records that the
/// reservations are complete. The progress is in the group, and each step replaces only the progress that it has read.
/// </remarks>
/// <param name="groups">The provider's groups.</param>
/// <param name="index">The index.</param>
/// <param name="isDeclaredByAll">Asks the running silos.</param>
internal sealed class UniqueBuild(
    ReservationGroups groups,
    LocalIndex index,
    Func<CancellationToken, Task<bool>> isDeclaredByAll
)
{
    private static readonly TimeSpan SurveyLifetime = TimeSpan.FromMilliseconds(250);
    private static readonly KeyRange Values = IndexRowKeys.Between(IndexKeyKind.Value, IndexKeyKind.Value);

    private readonly Lock _lock = new();

    // The definitions of all groups. The groups that this silo leads share one reading.
    private (Task<List<(IRaftGroup Group, IndexPage Page)>> Pages, Deadline Until)? _survey;

    public LocalIndex Index => index;

    private static int PageRows => Platform.Current.Limit(256);

    /// <summary>Whether a group with this definition needs steps.</summary>
    public bool HasWork(StoredIndex? stored) =>
        stored is { Stage: IndexStage.Ready } && !(IsCurrent(stored.Unique) && stored.Unique!.Stage is Stage.Complete);

    /// <summary>Makes the next step in a group. Returns false if there is none, or if it has to wait.</summary>
    public async Task<bool> StepAsync(IRaftGroup group, CancellationToken stopping)
    {
        var page = await IndexGroups.ReadAsync(group, new(IndexReadKind.Definition, index.Id), stopping);
        if (page.Index is not { } stored || !HasWork(stored))
        {
            return false;
        }

        var progress = stored.Unique;
        var survey = await SurveyAsync(stopping);
        UniqueProgress? next;
        if (!IsCurrent(progress))
        {
            var mayGuard =
                progress is not null
                || (
                    survey.TrueForAll(static one => one.Page.Index is { Stage: IndexStage.Ready })
                    && await isDeclaredByAll(stopping)
                );
            next = mayGuard ? Begin(page.Slots) : null;
        }
        else if (progress!.Stage is Stage.Reserved)
        {
            var areAllReserved = survey.TrueForAll(one =>
                one.Page.Index?.Unique is { Stage: not Stage.Reserving } other && IsCurrent(other)
            );
            next = areAllReserved ? new(progress) { Stage = Stage.Complete } : null;
        }
        else
        {
            await WithdrawCompletionAsync(survey, stopping);
            next = stored.IsResolved ? await WalkAsync(group, progress, stopping) : null;
        }

        if (next is null || next.Equals(progress))
        {
            return false;
        }

        await AdvanceAsync(group, progress, next, stopping);
        return true;
    }

    private static Reservation ReservationOf(ByteString position) =>
        new()
        {
            Value = ByteString.CopyFrom(IndexRowKeys.IndexKeyOf(position.Memory).Span[1..]),
            Grain = ByteString.CopyFrom(IndexRowKeys.GrainKeyOf(position.Memory).Span),
            Slot = (uint)IndexRowKeys.SlotOf(position.Span),
        };

    private bool IsCurrent(UniqueProgress? progress) => progress?.RecoveredAt >= groups.Indexes.RecoveredAt;

    private UniqueProgress Begin(SlotRange owned) =>
        new()
        {
            Attempt = (ulong)Platform.Current.Random.NextInt64(),
            RecoveredAt = groups.Indexes.RecoveredAt,
            First = owned.First,
            Last = owned.Last,
        };

    private Task<List<(IRaftGroup Group, IndexPage Page)>> SurveyAsync(CancellationToken stopping)
    {
        lock (_lock)
        {
            if (_survey is not { Until.HasPassed: false })
            {
                var read = new IndexRead(IndexReadKind.Definition, index.Id);
                _survey = (
                    groups.Indexes.AskAllAsync(group => IndexGroups.ReadAsync(group, read, stopping), stopping),
                    Deadline.After(SurveyLifetime, groups.Indexes.Budget.Time)
                );
            }

            return _survey.Value.Pages;
        }
    }

    // This group has values without reservations again, which the others can't know.
    private Task WithdrawCompletionAsync(List<(IRaftGroup Group, IndexPage Page)> survey, CancellationToken stopping) =>
        Task.WhenAll(
            from one in survey
            let complete = one.Page.Index?.Unique
            where complete is { Stage: Stage.Complete }
            select AdvanceAsync(one.Group, complete, new(complete) { Stage = Stage.Reserved }, stopping)
        );

    private Task<UniqueAnswer> AdvanceAsync(
        IRaftGroup group,
        UniqueProgress? expected,
        UniqueProgress next,
        CancellationToken stopping
    ) =>
        ReservationGroups.SendAsync(
            group,
            new()
            {
                Kind = Kind.Advance,
                Index = index.Id,
                Expected = expected,
                Next = next,
            },
            stopping
        );

    // Tries the listed duplicates again, and reserves the next entries. The cursor waits while the list is full.
    private async Task<UniqueProgress?> WalkAsync(IRaftGroup group, UniqueProgress progress, CancellationToken stopping)
    {
        var range = progress.Cursor.IsEmpty ? Values : Values with { From = progress.Cursor.Memory };
        var rows = progress.Duplicates.Count < IndexManagement.MaxFindings ? PageRows : 1;
        var read = new IndexRead(IndexReadKind.Entries, index.Id, range, rows, Flags: IndexReadFlags.PositionsOnly);
        var page = await IndexGroups.ReadAsync(group, read, stopping);
        if (page.Result is not IndexReadResult.Done)
        {
            return null;
        }

        var duplicates = await ReserveAsync(
            [
                .. progress.Duplicates.Select(static one => one.Position),
                .. page
                    .Records.Where(one =>
                        !UniqueValues.IsExempt(index, IndexRowKeys.IndexKeyOf(one.Position).Span[1..])
                    )
                    .Select(static one => ByteString.CopyFrom(one.Position.Span)),
            ],
            stopping
        );
        return new()
        {
            Stage = page.Next.IsEmpty && duplicates.Count == 0 ? Stage.Reserved : Stage.Reserving,
            Attempt = progress.Attempt,
            RecoveredAt = progress.RecoveredAt,
            First = page.Slots.First,
            Last = page.Slots.Last,
            Cursor = duplicates.ElementAtOrDefault(IndexManagement.MaxFindings)?.Position
                ?? ByteString.CopyFrom((page.Next.IsEmpty ? Values.To : page.Next).Span),
            Duplicates = { duplicates.Take(IndexManagement.MaxFindings) },
        };
    }

    private async Task<List<Duplicate>> ReserveAsync(List<ByteString> positions, CancellationToken stopping)
    {
        var replies = await new Contest(groups, stopping).ReserveAsync(
            index.Stored,
            positions.ConvertAll(ReservationOf)
        );
        var refused = positions
            .Zip(replies)
            .Where(static pair => pair.Second.Kind is Result.Held)
            .Select(static pair => new Duplicate { Position = pair.First, OtherGrain = pair.Second.Found!.Grain })
            .ToList();

        // The entry's own state may have dropped the value since the entry was read.
        var own = refused.ConvertAll(static one => ReservationOf(one.Position));
        var states = await groups.SendAsync(Kind.Inspect, index.Stored, own, stopping);
        return [.. refused.Where((_, at) => states[at].Kind is not Result.Free)];
    }
}
