using System.IO.Hashing;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Counts the states and reminders at each increment's mark, for listings. An increment does not tell a new record from
/// a changed one, and groups keep no count. So the silo that writes the increments keeps a hash of each key that
/// exists, and applies each link of the chain to those. It reads earlier links in the background, and an increment that
/// would have to wait for that has no count.
/// </summary>
internal sealed class ChainTally(BackupSilo silo, CancellationToken stopping)
{
    // Bound the memory to about 40 MB, and what is read again after each full backup.
    private const int MaxKeys = 1_000_000;
    private const long MaxFullBytes = 1L << 30;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(1);

    // Only the one task in _counting uses these: the keys of each kind as of a link, and the chain that is too large.
    private readonly HashSet<ulong> _states = [];
    private readonly HashSet<ulong> _reminders = [];
    private Guid? _link;
    private string? _tooLarge;

    private Task<RaftBackup>? _counting;

    /// <summary>An increment whose parts are stored, with its counts if they can be had in time.</summary>
    public async Task<RaftBackup> CountAsync(RaftBackup increment, CancellationToken cancellationToken)
    {
        if (_counting is { IsCompleted: false })
        {
            return increment;
        }

        var counting = _counting = TryCountAsync(increment);
        return await counting.CompletesWithinAsync(WaitLimit, silo.Time, cancellationToken)
            ? await counting
            : increment;
    }

    private async Task<RaftBackup> TryCountAsync(RaftBackup increment)
    {
        var place = increment.Increment!;
        try
        {
            if (_tooLarge != place.Base && await TryReachAsync(increment))
            {
                return increment with
                {
                    Increment = place with { States = _states.Count, Reminders = _reminders.Count },
                };
            }

            _tooLarge = place.Base;
        }
        catch (Exception exception)
        {
            BackupEvents.LogNotCounted(silo.Logger, exception, increment.Name);
        }

        Forget();
        return increment;
    }

    private async Task<bool> TryReachAsync(RaftBackup increment)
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

        if (links.Peek() is { Increment: null } full)
        {
            Forget();
            if (
                full.Bytes > MaxFullBytes
                || full.Parts.Where(part => KeysOf(part) is not null).Sum(static part => part.Records) > MaxKeys
            )
            {
                return false;
            }
        }

        var reader = new PartReader(sink, "Counting", 0, progress: null);
        foreach (var link in links)
        {
            foreach (var part in link.Parts.Where(part => part.Records > 0 && KeysOf(part) is not null))
            {
                var (keys, seed) = (KeysOf(part)!, link.Parts.TakeWhile(other => other != part).Count());
                await foreach (var record in reader.ReadRecordsAsync(link, part, silo.Keys, stopping))
                {
                    var key = XxHash64.HashToUInt64(RecordKey.Create(record.GrainId, record.StateName), seed);
                    _ = record.IsDeleted ? keys.Remove(key) : keys.Add(key);
                    if (_states.Count + _reminders.Count > MaxKeys)
                    {
                        return false;
                    }
                }
            }

            _link = link.Id;
        }

        return true;
    }

    private HashSet<ulong>? KeysOf(RaftBackupPart part) =>
        part.Kind switch
        {
            "states" => _states,
            "reminders" => _reminders,
            _ => null,
        };

    private void Forget()
    {
        _link = null;
        foreach (var keys in new[] { _states, _reminders })
        {
            keys.Clear();
            keys.TrimExcess();
        }
    }
}
