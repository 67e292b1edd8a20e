using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>What an inspection finds wrong, and the worst of it.</summary>
internal sealed class InspectionFindings
{
    private readonly List<string> _problems = [];

    public EngineCondition Condition { get; private set; }

    public IReadOnlyList<string> Problems => _problems;

    public List<string> Notes { get; } = [];

    public void Add(EngineCondition condition, string problem)
    {
        Condition = (EngineCondition)Math.Max((int)Condition, (int)condition);
        // Several steps may meet the same damage.
        if (!_problems.Contains(problem))
        {
            _problems.Add(problem);
        }
    }

    /// <summary>Runs a step, and records damage or an I/O error as a problem.</summary>
    public void Try(Action step)
    {
        try
        {
            step();
        }
        catch (Exception e) when (e is CorruptionException or InvariantViolationException)
        {
            // A broken invariant means that every batch is intact but the batches contradict each other.
            Add(EngineCondition.Corrupt, e.Message);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Add(EngineCondition.Unreadable, e.Message);
        }
    }
}
