using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Asks a provider's groups how far their indexes are.</summary>
internal sealed class IndexProgressReader(IndexGroups groups, LocalIndexes indexes)
{
    // Of each group. More pending states are not counted.
    private const int CountedPending = 100_000;
    private const int Parallelism = 16;

    /// <inheritdoc cref="IRaftIndexManagement.ListAsync"/>
    public async Task<List<RaftIndexStatus>> ListAsync(CancellationToken cancellationToken)
    {
        var owners = await groups.OwnersAsync(cancellationToken);
        var answers = await groups.ReadDefinitionsAsync(cancellationToken);
        var all = indexes
            .All.Select(static local => local.Stored)
            .Concat(answers.SelectMany(static answer => answer.Page.Indexes))
            .Where(static index => !index.IsHelper)
            .DistinctBy(static index => index.Id)
            .OrderBy(static index => index.Name, StringComparer.Ordinal)
            .ThenBy(static index => index.Version);
        var statuses = new List<RaftIndexStatus>();
        foreach (var index in all)
        {
            var parts = new List<Part>();
            foreach (var some in answers.Chunk(Parallelism))
            {
                parts.AddRange(
                    await Task.WhenAll(some.Select(one => AskAsync(one.Group, one.Page, index, cancellationToken)))
                );
            }

            var reason = parts.Select(static part => part.Reason).FirstOrDefault(static reason => reason is not null);
            var duplicates = parts
                .SelectMany(static part => DuplicatesOf(part.Index))
                .Take(IndexManagement.MaxFindings);
            var whyNotUnique = index.IsUnique ? WhyNotUnique(parts) : null;
            statuses.Add(
                StatusOf(index, parts.Count) with
                {
                    IsReady = reason is null,
                    Reason = reason,
                    IsUnique = index.IsUnique && whyNotUnique is null,
                    WhyNotUnique = whyNotUnique,
                    Duplicates = [.. duplicates],
                    BuiltGroups = parts.Count(static part => part.Index?.Stage is IndexStage.Ready),
                    BuiltStates = parts.Sum(static part => part.Index?.Walked ?? 0),
                    PendingStates = parts.Sum(static part => (long)part.Pending),
                    Failures = [.. parts.SelectMany(static part => part.Failures).Take(IndexManagement.MaxFindings)],
                }
            );
        }

        return statuses;
    }

    private static IEnumerable<RaftIndexFinding> DuplicatesOf(StoredIndex? index) =>
        (index?.Unique?.Duplicates ?? []).Select(one => new RaftIndexFinding(
            IndexGroups.GrainOf(index!, IndexRowKeys.GrainKeyOf(one.Position.Memory).Span),
            $"Grain {IndexGroups.GrainOf(index!, one.OtherGrain.Span)} has the same value."
        ));

    private string? WhyNotUnique(List<Part> parts)
    {
        if (parts.Exists(static part => part.Index?.Unique is { Duplicates.Count: > 0 }))
        {
            return "stored states have the same value. Change or clear all but one of them";
        }

        if (parts.TrueForAll(IsGuarded))
        {
            return null;
        }

        if (parts.Exists(static part => part.Reason is not null))
        {
            return "it is not ready";
        }

        return parts.Exists(static part => part.Index?.Unique is null)
            ? "it waits until all running silos declare it"
            : "the values of the stored states are being compared";
    }

    private bool IsGuarded(Part part) =>
        part.Index?.Unique is { Stage: not UniqueProgress.Types.Stage.Reserving } progress
        && progress.RecoveredAt >= groups.RecoveredAt;

    private LocalIndex? LocalOf(StoredIndex index) => indexes.All.FirstOrDefault(local => local.Id == index.Id);

    private RaftIndexStatus StatusOf(StoredIndex index, int groupCount)
    {
        RecordKey.TryParse(index.States, out var grain, out var stateName);
        var values = RaftIndexColumn.Decode(index.Columns.Span);
        return new RaftIndexStatus
        {
            Name = index.Name,
            Version = index.Version,
            GrainType = grain.Type,
            StateName = stateName,
            Columns = values.RemoveAll(static value => value.IsIncluded),
            Included = values.RemoveAll(static value => !value.IsIncluded),
            ExpireAfter = LocalOf(index)?.Declared.Lifetime,
            IsDeclared = LocalOf(index) is not null,
            Groups = groupCount,
        };
    }

    private async Task<Part> AskAsync(
        IRaftGroup group,
        IndexPage all,
        StoredIndex index,
        CancellationToken cancellationToken
    )
    {
        if (groups.WaitsForUpgrade(index))
        {
            return new Part(Index: null, IndexGroups.UpgradeReason, 0, []);
        }

        var own = all with { Indexes = [.. all.Indexes.Where(one => one.Id == index.Id)] };
        var reason = own.Index is { Stage: IndexStage.Ready } ? null : IndexGroups.WhyNotReady(group.Id, own);
        if (own.Index is not { IsMaintained: true, IsResolved: false })
        {
            return new Part(own.Index, reason, 0, []);
        }

        var count = new IndexRead(IndexReadKind.Count, index.Id, IndexRowKeys.Pending, CountedPending);
        var pending = (await IndexGroups.ReadAsync(group, count, cancellationToken)).Count;
        var failures = pending == 0 ? [] : await FindFailuresAsync(group, index, cancellationToken);
        if (failures.Count > 0)
        {
            reason ??= $"a selector fails on the state of grain {failures[0].GrainId}";
        }
        else if (pending > 0)
        {
            reason ??= await WhyQueriesFailAsync(group, index, cancellationToken);
        }

        return new Part(own.Index, reason, pending, failures);
    }

    // Only the group knows whether its pending states are too many or too large.
    private static async Task<string?> WhyQueriesFailAsync(
        IRaftGroup group,
        StoredIndex index,
        CancellationToken cancellationToken
    )
    {
        var nothing = new KeyRange(IndexRowKeys.All.To, IndexRowKeys.All.To);
        var read = new IndexRead(IndexReadKind.Count, index.Id, nothing, MaxRows: 1, Flags: IndexReadFlags.Complete);
        var page = await IndexGroups.ReadAsync(group, read, cancellationToken);
        return page.Result is IndexReadResult.Done or IndexReadResult.NotOwned
            ? null
            : IndexGroups.WhyNotReady(group.Id, page);
    }

    private async Task<List<RaftIndexFinding>> FindFailuresAsync(
        IRaftGroup group,
        StoredIndex index,
        CancellationToken cancellationToken
    )
    {
        var range = IndexRowKeys.Between(IndexKeyKind.Failed, IndexKeyKind.Failed);
        var read = new IndexRead(IndexReadKind.Entries, index.Id, range, IndexManagement.MaxFindings)
        {
            Flags = IndexReadFlags.Payloads,
        };
        var failures = new List<RaftIndexFinding>();
        foreach (var (position, record, _) in (await IndexGroups.ReadAsync(group, read, cancellationToken)).Records)
        {
            var grainKey = IndexRowKeys.GrainKeyOf(position);
            var reason =
                record.Damage is { } damage ? $"The state can't be read: {damage}."
                : LocalOf(index) is { } local
                    ? local
                        .Evaluate(await groups.StateOfAsync(group.Id, index, grainKey, record, cancellationToken))
                        .Failure?.Message
                : "A selector has failed on it. A silo that declares the index can say why.";
            if (reason is not null)
            {
                failures.Add(new RaftIndexFinding(IndexGroups.GrainOf(index, grainKey.Span), reason));
            }
        }

        return failures;
    }

    /// <summary>An index in one group.</summary>
    private sealed record Part(StoredIndex? Index, string? Reason, int Pending, List<RaftIndexFinding> Failures);
}
