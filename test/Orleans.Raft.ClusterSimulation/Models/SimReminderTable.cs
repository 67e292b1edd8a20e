namespace Orleans.Raft.ClusterSimulation;

/// <summary>Another reminder service's table, which every silo reaches at once.</summary>
internal sealed class SimReminderTable : IReminderTable
{
    private readonly SortedDictionary<(GrainId Grain, string Name), ReminderEntry> _rows = [];
    private int _versions;

    public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    public Task<ReminderTableData> ReadRows(GrainId grainId) => FindAsync(grain => grain == grainId);

    public Task<ReminderTableData> ReadRows(uint begin, uint end) =>
        FindAsync(grain => unchecked(grain.GetUniformHashCode() - begin - 1 <= end - begin - 1));

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        Task.FromResult(_rows.TryGetValue((grainId, reminderName), out var entry) ? Copy(entry, entry.ETag) : null);

    public Task<string?> UpsertRow(ReminderEntry entry) =>
        Task.FromResult<string?>((_rows[(entry.GrainId, entry.ReminderName)] = Copy(entry, $"{++_versions}")).ETag);

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        Task.FromResult(
            _rows.GetValueOrDefault((grainId, reminderName))?.ETag == eTag && _rows.Remove((grainId, reminderName))
        );

    public Task TestOnlyClearTable() => throw new NotSupportedException();

    private static ReminderEntry Copy(ReminderEntry entry, string? etag) =>
        new()
        {
            GrainId = entry.GrainId,
            ReminderName = entry.ReminderName,
            StartAt = entry.StartAt,
            Period = entry.Period,
            ETag = etag,
        };

    private Task<ReminderTableData> FindAsync(Func<GrainId, bool> isWanted) =>
        Task.FromResult(
            new ReminderTableData(
                _rows.Values.Where(one => isWanted(one.GrainId)).Select(static one => Copy(one, one.ETag))
            )
        );
}
