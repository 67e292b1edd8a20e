using System.Diagnostics;

namespace KeyValueStore;

/// <summary>Imports a file with many writes in flight, so that each group's leader puts many into one fsync.</summary>
internal sealed class Importer(KeyValueClient client)
{
    private const int MaxInFlight = 512;

    private static readonly TimeSpan RetryFor = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(200);

    private int _imported;
    private int _failed;

    /// <summary>Prints each line that fails, and a summary.</summary>
    /// <exception cref="IOException">The file can't be read, or is UTF-16.</exception>
    public async Task RunAsync(string file, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        var text = await File.ReadAllBytesAsync(file, cancellationToken);

        // Of several lines with one key, the last counts.
        var records = new Dictionary<string, (int Number, byte[] Key, byte[] Value)>();
        foreach (var (at, line) in LineFormat.Split(text).Index().Where(one => one.Item.Length > 0))
        {
            if (LineFormat.TryParse(line, out var key, out var value) is { } error)
            {
                Fail(at + 1, error);
            }
            else
            {
                records[KeyCodec.ToGrainKey(key)] = (at + 1, key, value);
            }
        }

        var options = new ParallelOptions
        {
            MaxDegreeOfParallelism = MaxInFlight,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForEachAsync(records.Values, options, PutAsync);
        Console.WriteLine($"{file}: imported {_imported}, failed {_failed}, {clock.Elapsed.TotalSeconds:f2} s");
    }

    // Storing the same value again does no harm, so a write that may have failed is repeated for a while.
    private async ValueTask PutAsync((int Number, byte[] Key, byte[] Value) record, CancellationToken cancellationToken)
    {
        for (var clock = Stopwatch.StartNew(); ; await Task.Delay(RetryAfter, cancellationToken))
        {
            try
            {
                await client.Grain(record.Key).Put(record.Value, Condition.None, request: null);
                Interlocked.Increment(ref _imported);
                return;
            }
            catch (Exception exception) when (Failure.IsExpected(exception))
            {
                if (clock.Elapsed > RetryFor)
                {
                    Fail(record.Number, $"{Failure.OutcomeOf(exception)}: {Failure.Explain(exception)}");
                    return;
                }
            }
        }
    }

    private void Fail(int line, string error)
    {
        Interlocked.Increment(ref _failed);
        Console.WriteLine($"line {line}: {error}");
    }
}
