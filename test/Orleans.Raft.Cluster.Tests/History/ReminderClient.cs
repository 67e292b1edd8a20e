using System.Globalization;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>A client of reminder tables on several silos.</summary>
internal sealed class ReminderClient(int number, int seed, IReadOnlyList<IStorageTarget> silos, HistoryLog log)
    : IHistoryClient
{
    private const int KeysAtATime = 3;
    private static readonly TimeSpan Pace = Effort.PaceOf(10);

    // What is judged of one key must not grow without end.
    private static readonly TimeSpan KeysChangeAfter = TimeSpan.FromSeconds(4);

    private readonly string _name = $"c{number}";
    private readonly Random _random = new(seed);
    private readonly Dictionary<string, (string ETag, string Value)> _known = new(StringComparer.Ordinal);
    private int _written;

    /// <summary>Whether a key of a history is a reminder's.</summary>
    public static bool Owns(string key) => key.StartsWith('r');

    /// <inheritdoc/>
    public async Task RunAsync(CancellationToken stop)
    {
        using var pace = new PeriodicTimer(Pace);
        while (!stop.IsCancellationRequested)
        {
            var key = $"r{log.Now / (long)KeysChangeAfter.TotalMicroseconds}-{_random.Next(KeysAtATime)}";
            var silo = silos[_random.Next(silos.Count)];
            var what = _random.Next(100);
            await (
                what < 35 ? ReadAsync(key, silo)
                : what < 70 || !_known.TryGetValue(key, out var known) ? UpsertAsync(key, silo)
                : RemoveAsync(key, silo, known.ETag, known.Value)
            );
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <inheritdoc/>
    public async Task<bool> ReadAsync(string key, IStorageTarget silo)
    {
        var operation = Begin(RegisterAction.Read, null, null);
        var answer = await silo.DoAsync("read-reminder", key, null, null);
        if (answer.Outcome != "done")
        {
            // A read that was not answered says nothing.
            if (answer.Outcome is not ("failed" or "lost"))
            {
                log.Odd($"a read of reminder {key} was answered {answer}");
            }

            return false;
        }

        log.Add(key, operation with { Result = RegisterResult.Done, Value = answer.Text, Returned = log.Now });
        Learn(key, answer.ETag, answer.Text);
        return true;
    }

    private async Task UpsertAsync(string key, IStorageTarget silo)
    {
        var value = string.Create(CultureInfo.InvariantCulture, $"{(number * 1_000_000L) + ++_written}");
        var operation = Begin(RegisterAction.Write, value, null);
        var answer = await silo.DoAsync("upsert-reminder", key, null, value);
        if (Note(key, operation, answer.Outcome) is RegisterResult.Done)
        {
            Learn(key, answer.ETag, value);
        }
    }

    private async Task RemoveAsync(string key, IStorageTarget silo, string etag, string value)
    {
        var operation = Begin(RegisterAction.CompareAndDelete, null, value);
        var answer = await silo.DoAsync("remove-reminder", key, etag, null);
        Note(key, operation, answer.Outcome);
        _known.Remove(key);
    }

    private RegisterOperation Begin(RegisterAction action, string? value, string? expected) =>
        new(action, value, expected, RegisterResult.Unknown, log.Now, 0, _name);

    // Null for what was not done and never will be.
    private RegisterResult? Note(string key, RegisterOperation operation, string outcome)
    {
        RegisterResult? result = outcome switch
        {
            "done" => RegisterResult.Done,
            "conflict" when operation.Action is RegisterAction.CompareAndDelete => RegisterResult.Refused,
            "unknown" or "lost" => RegisterResult.Unknown,
            _ => null,
        };
        if (result is { } known)
        {
            log.Add(key, operation with { Result = known, Returned = log.Now });
        }
        else if (outcome != "failed")
        {
            log.Odd($"{operation} on reminder {key} was answered {outcome}");
        }

        return result;
    }

    private void Learn(string key, string? etag, string? value)
    {
        _known.Remove(key);
        if (etag is not null && value is not null)
        {
            log.SawVersion(key, etag, value);
            _known[key] = (etag, value);
        }
    }
}
