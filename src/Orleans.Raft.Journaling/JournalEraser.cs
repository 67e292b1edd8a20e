using System.Text.Json;
using Orleans.DurableJobs;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>
/// Removes what a storage still has of erased grains once their journals are deleted and their jobs are canceled
/// (docs/safety/data.md#erased-journals).
/// </summary>
/// <remarks>
/// Many grains share the journal of a shard of jobs, to which a cancellation only appends. Its owner would not survive
/// another writer, so the names and the metadata of the ended jobs are overwritten in place with spaces, which JSON
/// allows there. And a deleted journal may leave loose runs (<see cref="JournalMachine"/>), whose keys name no grain.
/// </remarks>
internal sealed class JournalEraser(RaftJournalStorage storage)
{
    // A writer that has staged nothing for so long has crashed. If it has not, its write fails and changes nothing.
    private static readonly TimeSpan StagingLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    public async Task RunAsync(Func<GrainId, bool> isErased, CancellationToken cancellationToken)
    {
        await foreach (var shard in storage.SummarizeAsync(JobShards.Prefix, null, cancellationToken))
        {
            if (shard.Format == JobOrphans.JsonFormat)
            {
                var isPoisoned = shard.Properties.ContainsKey(JobShards.PoisonedProperty);
                await new RaftJournal(storage, shard.Id).BlankAsync(
                    content => FindEnded(content, isErased, isPoisoned),
                    cancellationToken
                );
            }
        }

        // Last, because an owner that has compacted its shard meanwhile has left such a run too.
        await SweepAsync(cancellationToken);
    }

    /// <summary>Blanks all jobs of the grains in a shard that has no owner yet, and returns those that would run.</summary>
    public async Task<List<DurableJob>> BlankAllAsync(
        JournalSummary summary,
        Func<GrainId, bool> isErased,
        CancellationToken cancellationToken
    )
    {
        if (summary.Format != JobOrphans.JsonFormat)
        {
            return [];
        }

        var journal = new RaftJournal(storage, summary.Id);
        await journal.BlankAsync(content => FindEnded(content, isErased, areAllEnded: true), cancellationToken);
        if (summary.Properties.ContainsKey(JobShards.PoisonedProperty))
        {
            return [];
        }

        return
        [
            .. JobOrphans.Replay(await journal.PeekAsync(cancellationToken)).Where(job => isErased(job.TargetGrainId)),
        ];
    }

    // A job that is still due was scheduled after the erasure, unless its shard runs and cancels none.
    private static List<(int From, int To)> FindEnded(byte[] journal, Func<GrainId, bool> isErased, bool areAllEnded)
    {
        var due = areAllEnded ? [] : JobOrphans.Replay(journal).Select(static job => job.Id).ToHashSet();
        var pieces = new List<(int From, int To)>();
        var reader = new Utf8JsonReader(journal, new JsonReaderOptions { AllowMultipleValues = true });
        while (reader.Read())
        {
            if (!IsProperty(reader, "Job") || !reader.Read() || reader.TokenType is not JsonTokenType.StartObject)
            {
                continue;
            }

            var members = reader;
            var job = JsonSerializer.Deserialize<DurableJob>(ref reader, JsonSerializerOptions.Web)!;
            if (isErased(job.TargetGrainId) && !due.Contains(job.Id))
            {
                AddContent(members, pieces);
            }
        }

        return pieces.FindAll(piece => journal.AsSpan(piece.From..piece.To).ContainsAnyExcept((byte)' '));
    }

    // What is between the quotes of a job's name, and between the braces of its metadata.
    private static void AddContent(Utf8JsonReader job, List<(int From, int To)> pieces)
    {
        while (job.Read() && job.TokenType is JsonTokenType.PropertyName)
        {
            var isContent = IsProperty(job, nameof(DurableJob.Name)) || IsProperty(job, nameof(DurableJob.Metadata));
            job.Read();
            var start = (int)job.TokenStartIndex;
            job.Skip();
            if (isContent && job.TokenType is JsonTokenType.String or JsonTokenType.EndObject)
            {
                pieces.Add((start + 1, (int)job.BytesConsumed - 1));
            }
        }
    }

    private static bool IsProperty(Utf8JsonReader reader, string name) =>
        reader.TokenType is JsonTokenType.PropertyName && System.Text.Ascii.EqualsIgnoreCase(reader.ValueSpan, name);

    // Returns when each run that is loose now is gone, or has shown that its writer is alive.
    private async Task SweepAsync(CancellationToken cancellationToken)
    {
        var limit = Deadline.After(StagingLimit, storage.Time);
        for (var left = await ListAsync(); left is not []; )
        {
            var due = left.FindAll(row => IsDropped(row) || limit.HasPassed);
            if (due is [])
            {
                await Task.Delay(Pause, storage.Time, cancellationToken);
            }

            foreach (var row in due)
            {
                await storage.Rows.ProposeAsync(new(JournalMachine.Sweep, row.Key, row.Value), cancellationToken);
            }

            var before = left.ToDictionary(static row => Convert.ToHexString(row.Key.Span), static row => row.Value);
            left = (await ListAsync()).FindAll(row =>
                before.TryGetValue(Convert.ToHexString(row.Key.Span), out var value)
                && (IsDropped(row) || value.Span.SequenceEqual(row.Value.Span))
            );
        }

        Task<List<Row>> ListAsync() => storage.Rows.ReadTableAsync(JournalKeys.Loose, cancellationToken);

        static bool IsDropped(Row row) => LooseRun.Parser.ParseFrom(row.Value.Span).Parts == 0;
    }
}
