using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Import;

/// <summary>One row of an import. It has a record, unless it was refused before it got one.</summary>
internal sealed class ImportRow(long number, GrainId grain, string stateName)
{
    public long Number => number;

    public RaftStateId Id => new(grain, stateName);

    public RaftStateRecord? Record { get; init; }

    /// <summary>Null until the row is decided.</summary>
    public ImportOutcome? Outcome { get; set; }

    /// <summary>Whether it was written, or its chunk has failed before that was known.</summary>
    public bool MayBeWritten => Outcome?.IsWritten() ?? true;

    private string? Error { get; set; }

    /// <summary>Its report; null if it was written, or is no state.</summary>
    public RaftSkippedState? Skipped =>
        Outcome switch
        {
            ImportOutcome.Kept => new(number, grain, stateName, RaftSkipReason.Kept, null),
            ImportOutcome.Cleared => new(number, grain, stateName, RaftSkipReason.Cleared, null),
            ImportOutcome.Untraced => new(number, grain, stateName, RaftSkipReason.Untraced, null),
            ImportOutcome.Erased => new(number, grain, stateName, RaftSkipReason.Erased, null),
            ImportOutcome.Refused => new(number, grain, stateName, RaftSkipReason.Refused, Error),
            _ => null,
        };

    /// <summary>Whether a failure concerns one row, and would not pass if that were sent again.</summary>
    public static bool IsOwnFailure(Exception exception) =>
        exception
            is not (
                RaftUnavailableException
                or RaftBusyException
                or OutcomeUnknownException
                or OperationCanceledException
                or TimeoutException
            );

    public ImportRow Refuse(string error)
    {
        Outcome = ImportOutcome.Refused;
        Error = error;
        return this;
    }
}

/// <summary>Where the rows of an import come from.</summary>
internal enum ImportSource
{
    /// <summary>The application's code.</summary>
    Code,

    /// <summary>A backup, whose states are written even if this silo can't read them.</summary>
    Backup,

    /// <summary>A part of a file. It holds back no purge, since the parts before it would not be covered.</summary>
    Part,
}

/// <summary>Imports rows into one provider (docs/safety/backups.md#imports).</summary>
/// <remarks>
/// The rows go through the chunks and batches of a restore, a few chunks at a time, so memory does not grow with the
/// input. A row is first read as its grain would read it, and gets its index keys. A batch writes only states that have
/// no record, and tells what it has found for the others. What a batch can't decide goes to <see cref="StateImport"/>.
/// </remarks>
internal sealed class StateImporter(
    string provider,
    RaftGrainStorageOptions storage,
    (GroupRouter Router, StateSerializers Serializers, RestoredIndexes Indexes, IClassGuard Guard) parts,
    Func<GrainType, ImportedClass[]> findClasses,
    TimeProvider time
)
{
    private const int MaxChunks = 3;

    // The writes of grains wait behind the chunks that are under way.
    private const int ChunkRows = 1024;
    private const int ParallelRows = 32;
    private const int MaxNamedRefusals = 5;

    private readonly ConcurrentDictionary<GrainType, ImportedClass[]> _classes = new();

    public required StateAccess Access { get; init; }

    public required UniqueImports Unique { get; init; }

    /// <inheritdoc cref="ImportedClass.AllOf"/>
    public ImportedClass[] ClassesOf(GrainType type) => _classes.GetOrAdd(type, findClasses);

    /// <summary>The serializer for new rows. A dry run does not decide it.</summary>
    public ValueTask<StateSerializer> FindWriterAsync(bool isDryRun, CancellationToken cancellationToken) =>
        isDryRun
            ? parts.Serializers.PredictAsync(RaftReadOptions.Linearizable, cancellationToken)
            : parts.Serializers.ChooseAsync(cancellationToken);

    /// <summary>The row of an object, which the caller may change afterwards.</summary>
    public ImportRow RowOf(long number, GrainId grain, ImportedClass stored, object? state, StateSerializer writer)
    {
        try
        {
            return new(number, grain, stored.StateName) { Record = stored.Write(grain, state, writer, parts.Guard) };
        }
        catch (Exception exception)
        {
            // Serializers and the state's own properties may throw anything.
            return new ImportRow(number, grain, stored.StateName).Refuse(exception.Message);
        }
    }

    /// <summary>The class as which a grain reads a state; null if its class does not show the state.</summary>
    /// <exception cref="ArgumentException">It shows the name in another case, or for another provider.</exception>
    public ImportedClass? RequireNoOther(GrainType type, string stateName)
    {
        if (FindClass(type, stateName) is { } found)
        {
            return found;
        }

        var other = Array.Find(ClassesOf(type), one =>
            stateName.Equals(one.StateName, StringComparison.OrdinalIgnoreCase)
        );
        if (other is not null)
        {
            throw new ArgumentException(
                $"The grain type '{type}' has no state '{stateName}' in '{provider}', but '{other.StateName}' in "
                    + $"'{other.Provider}'. Import into that one.",
                nameof(stateName)
            );
        }

        return null;
    }

    /// <summary>Imports rows. If their source fails, those before the failure are written.</summary>
    public Task<RaftImportProgress> RunAsync(
        IAsyncEnumerable<ImportRow> rows,
        RaftImportOptions options,
        ImportSource source,
        CancellationToken cancellationToken
    ) => RunAsync(rows, options, source, new(parts.Router, time), cancellationToken);

    /// <summary>The same, which leaves out the grains of other erasures than all of the provider's.</summary>
    public async Task<RaftImportProgress> RunAsync(
        IAsyncEnumerable<ImportRow> rows,
        RaftImportOptions options,
        ImportSource source,
        SharedErasedKeys erasures,
        CancellationToken cancellationToken
    )
    {
        if (source is not ImportSource.Backup)
        {
            await parts.Serializers.WriteGate.PassAsync(cancellationToken);
        }

        ImportHolds? holds = null;
        var keepsCleared = options.Mode is RaftImportMode.KeepCleared or RaftImportMode.AddMissing;
        if (keepsCleared && !options.DryRun && source is not ImportSource.Part)
        {
            holds = await ImportHolds.BeginAsync(new(parts.Router, time), cancellationToken);
        }

        var run = new Run(options, source, holds, options.IncludeErased ? null : erasures);
        var refused = new List<RaftSkippedState>();
        RaftImportProgress counts = default;
        await ChunkPipeline.RunAsync(
            ChunkPipeline
                .ChunksAsync(
                    UntilFailureAsync(rows, run, cancellationToken),
                    static row => row.Record,
                    ChunkRows,
                    cancellationToken
                )
                .Select(run.Order.Enter),
            (chunk, turn, stopping) => WriteAsync(chunk, run, turn, stopping),
            ReportAsync,
            MaxChunks,
            cancellationToken
        );
        run.Failure?.Throw();
        if (holds is not null)
        {
            await holds.CompleteAsync(cancellationToken);
        }

        if (options.OnSkipped is null && counts.Refused > 0)
        {
            throw new RaftException(
                $"The import into '{provider}' has ended with {counts}. Correct the refused rows, and import them "
                    + $"again. The first ones:{string.Concat(refused.Select(static one => Environment.NewLine + one))}"
            );
        }

        return counts;

        Task ReportAsync(List<ImportRow> chunk)
        {
            foreach (var row in chunk)
            {
                counts = ImportRun.Add(counts, row.Outcome!.Value);
                if (row.Skipped is { } skipped)
                {
                    options.OnSkipped?.Invoke(skipped);
                    if (skipped.Error is not null && refused.Count < MaxNamedRefusals)
                    {
                        refused.Add(skipped);
                    }
                }
            }

            options.Progress?.Report(counts);
            return Task.CompletedTask;
        }
    }

    private static async IAsyncEnumerable<ImportRow> UntilFailureAsync(
        IAsyncEnumerable<ImportRow> rows,
        Run run,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await using var reader = rows.GetAsyncEnumerator(cancellationToken);
        while (await MoveNextAsync())
        {
            yield return reader.Current;
        }

        async ValueTask<bool> MoveNextAsync()
        {
            try
            {
                return await reader.MoveNextAsync();
            }
            catch (Exception exception)
            {
                run.Failure = ExceptionDispatchInfo.Capture(exception);
                return false;
            }
        }
    }

    private ImportedClass? FindClass(GrainType type, string stateName)
    {
        if (Array.Find(ClassesOf(type), one => one.StateName == stateName && one.Provider == provider) is { } shown)
        {
            return shown;
        }

        // A transactional state from a factory.
        var stored = parts.Serializers.StoredClassOf(new(GrainId.Create(type, default(IdSpan)), stateName));
        return stored is { IsTransactional: true } ? ImportedClass.Of(stored.Type, stateName, provider) : null;
    }

    private async Task WriteAsync(List<ImportRow> chunk, Run run, ChunkTurn turn, CancellationToken stopping)
    {
        await run.Order.WaitAsync(chunk, stopping);
        try
        {
            await DecideAsync(chunk, run, turn, stopping);
        }
        finally
        {
            // Also after a failure, since a repetition of the import may keep the states that this run has written.
            var changed = chunk.Where(static row => row.MayBeWritten).Select(static row => row.Id.GrainId);
            if (!run.Options.DryRun)
            {
                await Access.DeactivateAsync(changed.Distinct(), CancellationToken.None);
            }
        }

        run.Order.Leave(chunk);
    }

    private async Task DecideAsync(List<ImportRow> chunk, Run run, ChunkTurn turn, CancellationToken stopping)
    {
        var erased = run.Erasures is null ? ErasedKeys.None : await run.Erasures.GetAsync(stopping);
        var open = new List<(ImportRow Row, RestoredState State)>();
        foreach (var row in chunk.Where(static row => row.Outcome is null))
        {
            var record = row.Record!;
            run.Holds?.Pass(record.GrainId, record.StateName);
            if (FamilyMetadata.IsMetadata(record.GrainId) || OutboxBackup.IsEvent(record))
            {
                row.Outcome = ImportOutcome.Absent;
            }
            else if (erased.Contains(record.GrainId))
            {
                row.Outcome = ImportOutcome.Erased;
            }
            else if (await CheckAsync(row, run, stopping) is { } indexKeys)
            {
                open.Add((row, new(record, indexKeys)));
            }
        }

        // A backing storage takes one call for each state, so batches would only time out before it.
        if (!run.Options.DryRun && storage.BackingStorageName is null)
        {
            var first = open.DistinctBy(static one => one.Row.Id).ToList();
            var states = first.ConvertAll(static one => one.State);
            var outcomes = await StateBatches.ImportAsync(
                parts.Router,
                ImportOf(run, erased, default),
                states,
                turn,
                stopping
            );
            foreach (var ((row, _), outcome) in first.Zip(outcomes))
            {
                row.Outcome = outcome;
            }
        }

        // The rows of one state are written one after another, so that the last one stays if they replace each other.
        var alone = open.Where(static one => one.Row.Outcome is null).GroupBy(static one => one.Row.Id);
        await ImportRun.RunAsync(alone.ToAsyncEnumerable(), DecideInOrderAsync, progress: null, stopping, ParallelRows);

        async Task<ImportOutcome> DecideInOrderAsync(
            IEnumerable<(ImportRow Row, RestoredState State)> rows,
            CancellationToken token
        )
        {
            foreach (var (row, state) in rows)
            {
                row.Outcome ??= await DecideAloneAsync(row, state, run, token);
            }

            return rows.Last().Row.Outcome!.Value;
        }
    }

    // The row's index keys; null if it is refused.
    private async ValueTask<ReadOnlyMemory<byte>?> CheckAsync(ImportRow row, Run run, CancellationToken stopping)
    {
        var record = row.Record!;
        var indexKeys = ReadOnlyMemory<byte>.Empty;
        byte[] key;
        try
        {
            key = RecordKey.Create(record.GrainId, record.StateName);
            StateImport.RequireFit(record, storage.MaxStateSize);
            if (run.Source is ImportSource.Backup)
            {
                indexKeys = (await parts.Indexes.AddIndexKeysAsync([record], stopping))[0].IndexKeys;
            }
            else if (parts.Indexes.Covers(record))
            {
                indexKeys = await parts.Indexes.RequireIndexKeysAsync(record, stopping);
            }
            else
            {
                RequireReadable(record);
            }
        }
        catch (Exception exception) when (ImportRow.IsOwnFailure(exception))
        {
            row.Refuse(exception.Message);
            return null;
        }

        if (run.Holds is not null)
        {
            await run.Holds.HoldAsync(key, stopping);
        }

        return indexKeys;
    }

    private void RequireReadable(RaftStateRecord record)
    {
        var stored = FindClass(record.GrainId.Type, record.StateName);
        try
        {
            stored?.Read(parts.Serializers.Of(record.SerializerId), record.Payload);
        }
        catch (Exception exception)
        {
            // Serializers and the state's own constructors and properties may throw anything.
            throw new RaftException($"It cannot be read as {stored!.Type.Name}: {exception.Message}", exception);
        }
    }

    private async Task<ImportOutcome> DecideAloneAsync(
        ImportRow row,
        RestoredState state,
        Run run,
        CancellationToken stopping
    )
    {
        var import = ImportOf(run, ErasedKeys.None, state.IndexKeys);
        if (run.Options.DryRun)
        {
            return await import.PredictAsync(state.Record, stopping);
        }

        try
        {
            return await import.WriteAsync(state.Record, stopping);
        }
        catch (RaftException exception) when (ImportRow.IsOwnFailure(exception))
        {
            return row.Refuse(exception.Message).Outcome!.Value;
        }
    }

    private StateImport ImportOf(Run run, ErasedKeys checkedKeys, ReadOnlyMemory<byte> indexKeys) =>
        new(parts.Router, Unique, storage.MaxStateSize, run.Options.Mode)
        {
            IndexKeys = indexKeys,
            Access = Access,
            Erasures = run.Erasures,
            CheckedKeys = checkedKeys,
        };

    private sealed record Run(
        RaftImportOptions Options,
        ImportSource Source,
        ImportHolds? Holds,
        SharedErasedKeys? Erasures
    )
    {
        public ChunkOrder Order { get; } = new();

        public ExceptionDispatchInfo? Failure { get; set; }
    }
}
