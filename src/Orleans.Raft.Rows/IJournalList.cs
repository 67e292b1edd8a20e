namespace Orleans.Raft.Storage.Rows;

/// <summary>A storage of journals for the console and the test cluster, which don't depend on its package.</summary>
internal interface IJournalList
{
    /// <summary>The storage's name.</summary>
    string Name { get; }

    /// <summary>The journals whose ids have a prefix, from one id on, in ordinal order.</summary>
    IAsyncEnumerable<JournalSummary> SummarizeAsync(string? prefix, string? first, CancellationToken cancellationToken);

    /// <summary>The journals of grains. This reads the heads of all journals.</summary>
    IAsyncEnumerable<GrainItem> ReadItemsAsync(CancellationToken cancellationToken);

    /// <summary>Removes the content that the deleted journals and the ended jobs of some grains have left.</summary>
    Task RemoveLeftoversAsync(Func<GrainId, bool> isErased, CancellationToken cancellationToken);

    /// <summary>
    /// Deletes the journals of some grains from groups that do not serve yet, and blanks their jobs. Returns those
    /// journals, and the jobs, which can be canceled only once the groups serve.
    /// </summary>
    Task<(List<GrainId> Journals, List<GrainItem> Jobs)> EraseRestoredAsync(
        Func<GrainId, bool> isErased,
        Func<RaftGroupId, bool> isRestored,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Deletes all journals, which no grain may have open, except those of durable jobs: Orleans keeps them open.
    /// False, and nothing is deleted, if there are jobs of which no <see cref="IJobObserver"/> could hear.
    /// </summary>
    Task<bool> TryDeleteAllAsync(CancellationToken cancellationToken);
}

/// <summary>A journal without its content.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Bytes">The size of its content.</param>
/// <param name="Appends">The number of appends since it was last replaced.</param>
/// <param name="Format">Orleans' key for the content's format; empty before the first write.</param>
/// <param name="Properties">Its metadata.</param>
internal sealed record JournalSummary(
    string Id,
    long Bytes,
    long Appends,
    string Format,
    IReadOnlyDictionary<string, string> Properties
);
