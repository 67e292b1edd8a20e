namespace Orleans.Raft.Storage.Engine;

/// <summary>Reads every row of a state store, read-only.</summary>
internal static class StateInspection
{
    public static IReadOnlyList<GenerationReport> Read(
        string path,
        Guid storeId,
        IReadOnlyList<GroupReport> groups,
        InspectionFindings findings
    )
    {
        var tables = RocksStateStore.CheckFiles(path);
        if (tables == 0 && !File.Exists(Path.Combine(path, "CURRENT")))
        {
            // A crash interrupted the database's creation; the next start creates it again.
            return [];
        }

        using var handles = new RocksHandles(path, new RaftEngineOptions());
        try
        {
            using var database = RocksDb.OpenReadOnly(handles.Options, path);
            if (RocksStateStore.CheckOwner(database, path, storeId, tables) is { } damage)
            {
                findings.Add(EngineCondition.Corrupt, damage.Message);
            }

            return Read(database, path, groups, findings);
        }
        catch (RocksDbException e)
        {
            throw RocksStateStore.NotOpened(path, e);
        }
    }

    private static List<GenerationReport> Read(
        RocksDb database,
        string path,
        IReadOnlyList<GroupReport> groups,
        InspectionFindings findings
    )
    {
        SortedDictionary<long, GenerationReport> generations = [];
        // Every block is read only once, so caching would not help.
        using var reading = new RocksReadOptions().BypassCache();
        using var iterator = database.NewIterator(reading);
        for (iterator.Seek([]); iterator.IsValid; iterator.Next())
        {
            var key = iterator.Key;
            if (StateKeys.TryReadApplied(key, out var applied))
            {
                var position = AppliedCodec.Decode(path, iterator.Value.ToArray()).Position;
                generations[applied] = Of(applied) with { AppliedTerm = position.Term, AppliedIndex = position.Index };
            }
            else if (StateKeys.TryReadRow(key, out var generation))
            {
                var before = Of(generation);
                generations[generation] = before with
                {
                    Rows = before.Rows + 1,
                    Bytes = before.Bytes + key.Length + iterator.Value.Length,
                };
            }
        }

        // An iterator that meets a damaged block ends as if there were no more rows; only this call reports it.
        iterator.ThrowIfFailed();
        Record(generations, groups, findings);
        return [.. generations.Values];

        GenerationReport Of(long generation) =>
            generations.TryGetValue(generation, out var known)
                ? known
                : new GenerationReport(generation, 0, 0)
                {
                    Group = groups.FirstOrDefault(group => group.Generation == generation)?.Group,
                };
    }

    private static void Record(
        SortedDictionary<long, GenerationReport> generations,
        IReadOnlyList<GroupReport> groups,
        InspectionFindings findings
    )
    {
        foreach (var group in groups)
        {
            var applied = generations.TryGetValue(group.Generation, out var generation) ? generation.AppliedIndex : 0;
            if (applied < group.CompactedIndex)
            {
                findings.Notes.Add(
                    $"{group.Group}: applied up to {applied}, and the log begins after {group.CompactedIndex}. If its "
                        + $"state is kept here, the replica faults at the next start."
                );
            }
        }
    }
}
