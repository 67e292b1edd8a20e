using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Keeps a replica's loop from waiting for the disk (docs/safety.md#cold-rows). State machines read rows synchronously,
/// so each row that is not in memory would hold up the group's other requests and its heartbeats.
/// </summary>
/// <remarks>
/// <para>
/// <b>Commands</b> must be applied on the loop and in order. When their entry is committed, the store's threads load
/// the rows that they will read into the store's cache, all at once. The entry is applied afterwards. This is only a
/// hint: a row that has left the cache again is read on the loop.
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
internal sealed class ColdRows(IKeyedStateMachine machine, IStateStore store, IColdRows disk)
{
    /// <summary>Loads the rows that the commands of some entries will read. The task never fails.</summary>
    public Task LoadAsync(long generation, ReadOnlySpan<Entry> entries)
    {
        if (!disk.IsSlow)
        {
            return Task.CompletedTask;
        }

        Load? load = null;
        foreach (var entry in entries)
        {
            if (entry.Type != EntryType.EntryNormal || entry.Data.IsEmpty)
            {
                continue;
            }

            foreach (var command in CommandsOf(entry))
            {
                if (
                    machine.RowOf(command.Payload) is { } row
                    && StateKeys.OfUser(row) is var key
                    && !disk.IsCached(generation, key)
                )
                {
                    (load ??= new Load(store, disk, generation)).Add(key);
                }
            }
        }

        return load?.Close() ?? Task.CompletedTask;
    }

    /// <summary>What a query reads, if it is to run on a thread of the store; null if it runs on the loop.</summary>
    public QueryReach? AsideReach(long generation, ReadOnlyMemory<byte> query)
    {
        var reach = machine.ReachOf(query);
        var isAside = reach switch
        {
            QueryReach.Row => disk.IsSlow && !disk.IsCached(generation, StateKeys.OfUser(machine.RowOfQuery(query))),
            QueryReach.Ranges => disk.IsSlow,
            QueryReach.Page => true,
        };
        return isAside ? reach : null;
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

    /// <summary>The rows that are being loaded for one batch of entries.</summary>
    private sealed class Load(IStateStore store, IColdRows disk, long generation)
    {
        private readonly TaskCompletionSource _done = new();

        // One more than the reads under way, until Close.
        private int _open = 1;

        public void Add(byte[] key)
        {
            Interlocked.Increment(ref _open);
            if (!disk.TryReadAside(() => Read(key), isUrgent: true))
            {
                End();
            }
        }

        public Task Close()
        {
            End();
            return _done.Task;
        }

        private void Read(byte[] key)
        {
            try
            {
                store.Get(generation, key);
            }
            catch (Exception exception) when (exception is IOException or ObjectDisposedException)
            {
                // The command's own read meets the same error, and reports it.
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
