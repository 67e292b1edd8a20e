using System.Text.Json;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>What one measurement tells the program that compares revisions.</summary>
internal sealed record Turn(string Call, int Callers, Sample Sample);

/// <summary>
/// Takes turns with another process: says on the standard output when it is warm, begins each measurement when a line
/// comes on the standard input, and writes its result as a line. <see cref="Compare.CompareBenchmark"/> is at the
/// other end.
/// </summary>
internal sealed class Turns
{
    public const string Ready = "ready ";
    public const string Done = "done ";

    public Turns(int count) => Console.WriteLine($"{Ready}{count}");

    /// <summary>Returns when it is this process's turn. Ends the process when the other end is gone.</summary>
    public void Await()
    {
        if (Console.ReadLine() is null)
        {
            throw new InvalidOperationException("The program that gives out turns has ended.");
        }
    }

    /// <summary>The turn is over.</summary>
    public void Tell(Load load, Sample sample)
    {
        var call = $"{load.Store.Name} {(load.IsRead ? "reads" : "writes")}";
        Console.WriteLine(Done + JsonSerializer.Serialize(new Turn(call, load.Callers, sample)));
    }
}
