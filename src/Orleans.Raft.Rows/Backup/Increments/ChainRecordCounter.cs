namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Counts the states and reminders at each increment's restore point, for listings. An increment does not tell a new
/// record from a changed one, and groups keep no count. So the silo that writes the increments keeps a table of the
/// keys that exist, and applies each link of the chain to it. It reads earlier links in the background, and an
/// increment that would have to wait long for that has no count.
/// </summary>
internal sealed class ChainRecordCounter(BackupContext silo, CancellationToken stopping) : IAsyncDisposable
{
    private const string States = "states";
    private const string Reminders = "reminders";

    private const int RecordsBetweenLooks = 1024;

    // How long an increment waits for a count that reads earlier links too, and for one that reads only itself.
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan OwnWaitLimit = TimeSpan.FromSeconds(5);

    // While the task in _counting runs, only it uses these: the keys and their numbers as of a link.
    private SeenRecordKeys? _keys;
    private long _states;
    private long _reminders;
    private Guid? _link;

    // A count that has failed begins again with the full backup, so each pause is four times as long as the last.
    private (string? Base, long Pause, long Until) _retry;

    private Task<RaftBackup>? _counting;

    /// <summary>An increment whose parts are stored, with its counts unless earlier links are being read.</summary>
    public async Task<RaftBackup> CountAsync(RaftBackup increment, CancellationToken cancellationToken)
    {
        var place = increment.Increment!;
        if (_counting is { IsCompleted: false } || (_retry.Base == place.Base && place.Number < _retry.Until))
        {
            return increment;
        }

        var limit = _link == place.PreviousId ? OwnWaitLimit : WaitLimit;
        var counting = _counting = TryCountAsync(increment);
        return await counting.CompletesWithinAsync(limit, silo.Time, cancellationToken) ? await counting : increment;
    }

    /// <summary>Frees the table, unless it is in use.</summary>
    public void Release()
    {
        if (_counting is not { IsCompleted: false })
        {
            Forget();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_counting ?? Task.CompletedTask);
        Forget();
    }

    private async Task<RaftBackup> TryCountAsync(RaftBackup increment)
    {
        try
        {
            await ReachAsync(increment);
            return increment with
            {
                Increment = increment.Increment! with { States = _states, Reminders = _reminders },
            };
        }
        catch (Exception exception)
        {
            BackupEvents.LogNotCounted(silo.Logger, exception, increment.Name);
            Forget();
            var place = increment.Increment!;
            var pause = _retry.Base == place.Base ? 4 * _retry.Pause : 1;
            _retry = (place.Base, pause, place.Number + pause);
            return increment;
        }
    }

    private async Task ReachAsync(RaftBackup increment)
    {
        var sink = silo.RequireSink();
        var links = new Stack<RaftBackup>([increment]);
        for (
            var left = increment.Increment!.Number;
            left > 0 && links.Peek().Increment is { } place && place.PreviousId != _link;
            left--
        )
        {
            links.Push(await sink.GetCompleteAsync(place.Previous, stopping));
        }

        if (links.Peek().Increment is null)
        {
            Forget();
        }

        _keys ??= new(silo.DataDirectory);
        var reader = new PartReader(sink, "Counting", 0, progress: null);
        foreach (var link in links)
        {
            foreach (
                var (family, part) in link
                    .Parts.Index()
                    .Where(static one => one.Item is { Records: > 0, Kind: States or Reminders })
            )
            {
                var change = 0L;
                var read = 0L;
                await foreach (var record in reader.ReadRecordsAsync(link, part, silo.Keys, stopping))
                {
                    change += _keys.Set(record, family);
                    if (++read % RecordsBetweenLooks == 0 && silo.Host.Shortage is { } shortage)
                    {
                        throw new IOException($"The table of keys gives way to the log, because {shortage}.");
                    }
                }

                _states += part.Kind == States ? change : 0;
                _reminders += part.Kind == Reminders ? change : 0;
            }

            _link = link.Id;
        }
    }

    private void Forget()
    {
        _keys?.Dispose();
        _keys = null;
        _states = 0;
        _reminders = 0;
        _link = null;
    }
}
