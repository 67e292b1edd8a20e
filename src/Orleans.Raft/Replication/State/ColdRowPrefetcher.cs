using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Keeps a replica's loop from waiting for the disk (docs/safety/reads.md#cold-rows). State machines read rows synchronously,
/// so each row that is not in memory would hold up the group's other requests and its heartbeats.
/// </summary>
/// <remarks>
/// <para>
/// <b>Commands</b> must be applied on the loop and in order. When their entry is committed, the store's threads load
/// the rows that they will read, all at once and in small batches. The entry is applied afterwards, and finds the rows
/// in <see cref="PrefetchedRowHandoff"/> or in the store's cache. A row that is in neither is read on the loop.
/// </para>
/// <para><b>Queries</b> change nothing, so they run on the store's threads altogether.</para>
/// <para>
/// A change of threads costs more than a read from the operating system's cache. So except for long scans, both happen
/// only while the store finds its reads slow.
/// </para>
/// </remarks>
/// <param name="machine">Knows which rows its commands and queries read.</param>
/// <param name="store">The state store.</param>
/// <param name="disk">The same store.</param>
internal sealed class ColdRowPrefetcher(IKeyedStateMachine machine, IStateStore store, IBackgroundRowReads disk)
{
    /// <summary>Loads the rows that the commands of some entries will read. The task never fails.</summary>
    /// <param name="generation">The replica's rows.</param>
    /// <param name="entries">The entries.</param>
    /// <param name="kept">Gets the rows; with null they are only brought into the store's cache.</param>
    /// <param name="hints">Tells which commands need no row.</param>
    public Task LoadAsync(long generation, ReadOnlySpan<Entry> entries, PrefetchedRowHandoff? kept, WriteHints? hints)
    {
        if (!disk.IsSlow)
        {
            return Task.CompletedTask;
        }

        var wanted = new List<PrefetchKey>();
        foreach (var entry in entries)
        {
            if (entry.Type != EntryType.EntryNormal || entry.Data.IsEmpty)
            {
                continue;
            }

            var offset = 0;
            foreach (var command in CommandsOf(entry))
            {
                if (
                    hints?.SavesRead(command.Hint, entry.Index, offset++) is not true
                    && machine.RowOf(command.Payload) is { } row
                )
                {
                    var key = StateKeys.OfUser(row);
                    wanted.Add(kept?.Expect(key) ?? new PrefetchKey(key));
                }
            }
        }

        return LoadAsync(generation, wanted);
    }

    /// <summary>Reads rows: those in memory at once, and the others on the store's threads. The task never fails.</summary>
    public Task LoadAsync(long generation, List<PrefetchKey> wanted)
    {
        List<PrefetchKey>? cold = null;
        foreach (var one in wanted)
        {
            if (disk.TryGetCached(generation, one.Key, out var row))
            {
                one.OnRead(row);
            }
            else
            {
                (cold ??= []).Add(one);
            }
        }

        return cold is null ? Task.CompletedTask : new Load(store, disk, generation).Run(cold);
    }

    /// <summary>What a query reads, if it is to run on a thread of the store; null if it runs on the loop.</summary>
    /// <param name="generation">The replica's rows.</param>
    /// <param name="query">The query.</param>
    /// <param name="found">The query's row, if it was looked for and found in memory.</param>
    public QueryScope? AsideReach(long generation, ReadOnlyMemory<byte> query, out PrefetchedRow? found)
    {
        var reach = machine.ReachOf(query);
        found = null;
        if (reach is QueryScope.Row && disk.IsSlow)
        {
            var key = machine.RowOfQuery(query);
            found = disk.TryGetCached(generation, StateKeys.OfUser(key), out var row)
                ? new PrefetchedRow(key, row)
                : null;
            if (row is not null && machine.HasPieces(new(key, row)))
            {
                found = null;
            }
        }

        return reach is QueryScope.Page || (reach is not QueryScope.Nothing && found is null && disk.IsSlow)
            ? reach
            : null;
    }

    /// <summary>Runs a query on a thread of the store.</summary>
    /// <param name="query">The query.</param>
    /// <param name="view">Is disposed afterwards; null for none.</param>
    /// <param name="isCurrent">Whether the rows that the query has read are still the replica's.</param>
    /// <exception cref="StateElsewhereException">The rows were given up meanwhile, or too many reads wait.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> QueryAsync(
        Func<ReadOnlyMemory<byte>> query,
        IStateView? view,
        Func<bool> isCurrent
    )
    {
        var answer = new TaskCompletionSource<ReadOnlyMemory<byte>>(TaskCreationOptions.RunContinuationsAsynchronously);
        using (view)
        {
            if (!disk.TryReadAside(Run, isUrgent: false))
            {
                throw new StateElsewhereException("too many reads wait for its disk");
            }

            return await answer.Task.ConfigureAwait(false);
        }

        // Rows are deleted only after they have ceased to be current. So the check comes after the reads.
        void Run()
        {
            try
            {
                var bytes = query();
                answer.SetResult(isCurrent() ? bytes : throw GivenUp());
            }
            catch (Exception exception)
            {
                answer.SetException(isCurrent() ? exception : GivenUp());
            }
        }
    }

    private static StateElsewhereException GivenUp() => new("its rows were replaced or removed during the read");

    private static List<Command> CommandsOf(in Entry entry)
    {
        try
        {
            return CommandCodec.Decode(entry.Data).Commands;
        }
        catch (WireFormatException)
        {
            // Reported when the entry is applied, after the entries before it.
            return [];
        }
    }

    /// <summary>Rows that are being read from the disk.</summary>
    private sealed class Load(IStateStore store, IBackgroundRowReads disk, long generation)
    {
        private readonly TaskCompletionSource _done = new();

        // One more than the reads under way, until all have begun.
        private int _open = 1;

        public Task Run(List<PrefetchKey> rows)
        {
            foreach (var batch in rows.Chunk(disk.RowsPerRead))
            {
                Interlocked.Increment(ref _open);
                if (!disk.TryReadAside(() => Read(batch), isUrgent: true))
                {
                    End();
                }
            }

            End();
            return _done.Task;
        }

        private void Read(PrefetchKey[] batch)
        {
            try
            {
                PrefetchKey.Read(store, generation, batch);
            }
            finally
            {
                End();
            }
        }

        private void End()
        {
            if (Interlocked.Decrement(ref _open) == 0)
            {
                _done.SetResult();
            }
        }
    }
}

/// <summary>A row that <see cref="ColdRowPrefetcher"/> is to read.</summary>
/// <param name="key">Its key in the state store.</param>
internal class PrefetchKey(byte[] key)
{
    /// <summary>Its key in the state store.</summary>
    public byte[] Key => key;

    /// <summary>Reads rows on this thread.</summary>
    public static void Read(IStateStore store, long generation, ReadOnlySpan<PrefetchKey> rows)
    {
        try
        {
            foreach (var one in rows)
            {
                one.OnRead(
                    store is ISharedRows shared ? shared.Peek(generation, one.Key) : store.Get(generation, one.Key)
                );
            }
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            // The command's own read meets the same error, and reports it.
        }
    }

    /// <summary>Takes the row, on any thread, and must not throw. It is not called if the read fails.</summary>
    public virtual void OnRead(byte[]? row)
    {
        // The row is in the store's cache now.
    }
}

/// <summary>A user's row that has just been read; its value is null if there is none.</summary>
internal readonly record struct PrefetchedRow(byte[] Key, byte[]? Value);
