using System.Diagnostics;
using System.Runtime.InteropServices;

namespace ClusteringSilo;

/// <summary>What a caller got from an <see cref="ITallyGrain"/>. The times are shared by all processes of the machine.</summary>
public readonly record struct TallyAnswer(int Grain, int Value, long Began, long Ended);

/// <summary>Makes calls, and keeps their answers in a file that survives a kill of the process.</summary>
public sealed class TallyAnswers(string path) : IDisposable
{
    private readonly FileStream _file = new(path, FileMode.Append, FileAccess.Write, FileShare.Read, bufferSize: 0);
    private readonly Lock _lock = new();

    public static TallyAnswer[] Read(string path) =>
        MemoryMarshal.Cast<byte, TallyAnswer>(File.ReadAllBytes(path)).ToArray();

    public async Task CallAsync(IGrainFactory grains, int number, bool raises)
    {
        var grain = grains.GetGrain<ITallyGrain>(number);
        var began = Stopwatch.GetTimestamp();
        var value = await (raises ? grain.Raise() : grain.Get());
        TallyAnswer[] answer = [new(number, value, began, Stopwatch.GetTimestamp())];
        lock (_lock)
        {
            _file.Write(MemoryMarshal.AsBytes(answer.AsSpan()));
        }
    }

    public void Dispose() => _file.Dispose();
}
