using System.Diagnostics;

namespace ClusteringSilo;

/// <summary>Notes when its calls begin and end, and on which activation.</summary>
public interface INotedGrain : IGrainWithIntegerKey
{
    Task Call();
}

public sealed class NotedGrain(CallNotes notes) : Grain, INotedGrain
{
    private readonly Guid _activation = Guid.NewGuid();
    private long _began;

    /// <summary>
    /// A call filter that takes the time of a call's begin just before the look at the lease. A time taken after it would
    /// count a call as late whose silo was frozen between the two.
    /// </summary>
    public static Task BeginAsync(IIncomingGrainCallContext context)
    {
        (context.Grain as NotedGrain)?._began = Stopwatch.GetTimestamp();
        return context.Invoke();
    }

    public async Task Call()
    {
        var number = (int)this.GetPrimaryKeyLong();
        notes.Add(new CallNote(number, _activation, IsEnd: false, _began));

        // Other calls of the silo go on meanwhile.
        await Task.Yield();
        notes.Add(new CallNote(number, _activation, IsEnd: true, Stopwatch.GetTimestamp()));
    }
}
