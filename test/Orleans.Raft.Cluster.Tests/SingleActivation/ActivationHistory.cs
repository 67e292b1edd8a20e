using ClusteringSilo;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>
/// What silos noted of their calls, put together. An activation is replaced when the first call of a later one has
/// begun; a call that begins on it after that is what must not be.
/// </summary>
internal sealed class ActivationHistory
{
    private readonly List<(long Begin, int Silo, int Grain)> _begins = [];

    public ActivationHistory(IEnumerable<IEnumerable<CallNote>> silos)
    {
        var begins = silos
            .SelectMany(static (notes, silo) => notes.Select(note => (Silo: silo, Note: note)))
            .Where(static call => !call.Note.IsEnd)
            .ToList();
        _begins.AddRange(begins.Select(static call => (call.Note.Time, call.Silo, call.Note.Grain)));
        _begins.Sort();
        foreach (var grain in begins.GroupBy(static call => call.Note.Grain))
        {
            var activations = grain
                .GroupBy(static call => call.Note.Activation)
                .Select(static calls => calls.Select(static call => call.Note.Time).Order().ToList())
                .OrderBy(static calls => calls[0])
                .ToList();
            Activations += activations.Count;
            Late += activations
                .Zip(activations.Skip(1))
                .Sum(static pair => pair.First.Count(begin => begin > pair.Second[0]));
        }
    }

    /// <summary>Calls that began.</summary>
    public int Calls => _begins.Count;

    /// <summary>The silo that has most grains; Orleans may have placed none on another.</summary>
    public int Busiest =>
        _begins
            .GroupBy(static call => call.Grain)
            .CountBy(static calls => calls.Last().Silo)
            .MaxBy(static silo => silo.Value)
            .Key;

    /// <summary>Activations that had a call.</summary>
    public int Activations { get; }

    /// <summary>Calls that began on an activation which had been replaced.</summary>
    public int Late { get; }

    /// <summary>
    /// For each grain that was on a silo when it was harmed: the time until a call began on another, in order; null if
    /// none has.
    /// </summary>
    public IReadOnlyList<TimeSpan?> Absences(int silo, long harmed) =>
        [
            .. _begins
                .GroupBy(static call => call.Grain)
                .Where(calls =>
                    calls.LastOrDefault(call => call.Begin < harmed) is { Begin: > 0 } last && last.Silo == silo
                )
                .Select(calls => calls.FirstOrDefault(call => call.Begin > harmed && call.Silo != silo).Begin)
                .Select(begin => begin == 0 ? (TimeSpan?)null : TimeProvider.System.GetElapsedTime(harmed, begin))
                .Order(),
        ];

    public override string ToString() =>
        $"{Late} of {Calls} calls began on a replaced activation; {Activations} activations";
}
