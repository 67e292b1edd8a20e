namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Counts the states and reminders at each increment's mark, for listings. An increment does not tell a new record from
/// a changed one, and groups keep no count. So the silo that writes the increments keeps a table of the keys that
/// exist, and applies each link of the chain to it. It reads earlier links in the background, and an increment that
/// would have to wait long for that has no count.
/// </summary>
internal sealed class ChainTally(BackupSilo silo, CancellationToken stopping) : IAsyncDisposable
{
    private const string States = "states";
    private const string Reminders = "reminders";

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(1);

    // While the task in _counting runs, only it uses these: the keys and their numbers as of a link.
    private SeenKeys? _keys;
    private long _states;
    private long _reminders;
    private Guid? _link;

    private Task<RaftBackup>? _counting;

    /// <summary>An increment whose parts are stored, with its counts unless earlier links are being read.</summary>
    public async Task<RaftBackup> CountAsync(RaftBackup increment, CancellationToken cancellationToken)
    {
        if (_counting is { IsCompleted: false })
        {
            return increment;
        }

        var isNext = _link == increment.Increment!.PreviousId;
        var counting = _counting = TryCountAsync(increment);
        return isNext || await counting.CompletesWithinAsync(WaitLimit, silo.Time, cancellationToken)
            ? await counting.WaitAsync(cancellationToken)
            : increment;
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
            return increment;
        }
    }

    private async Task ReachAsync(RaftBackup increment)
    {
        var (sink, links) = (silo.RequireSink(), new Stack<RaftBackup>([increment]));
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

        _keys ??= new(silo.Local.DataDirectory);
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
                await foreach (var record in reader.ReadRecordsAsync(link, part, silo.Keys, stopping))
                {
                    change += _keys.Set(record, family);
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
        (_keys, _states, _reminders, _link) = (null, 0, 0, null);
    }
}
