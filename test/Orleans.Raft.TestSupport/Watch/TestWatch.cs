namespace Orleans.Raft.Testing;

/// <summary>
/// What the tests of one collection and their fixtures have started. These tests run one after another, so a failure
/// can show the logs that belong to it. Outside a test, as in a benchmark, there is no watch.
/// </summary>
internal sealed class TestWatch
{
    private const int MostSilos = 12;
    private const int MostOthers = 4;
    private const int LongestLine = 1500;

    private static readonly AsyncLocal<TestWatch?> Ambient = new();

    private readonly Lock _gate = new();
    private readonly List<IWatched> _watched = [];
    private volatile bool _usedRealTime;
    private int _processStarts;

    public static TestWatch? Current
    {
        get => Ambient.Value;
        set => Ambient.Value = value;
    }

    /// <summary>Whether the present test has silos, processes or ports, or has waited with <see cref="Until"/>.</summary>
    public bool IsOnRealTime => _usedRealTime || Watched.Length > 0;

    /// <summary>The first check of <see cref="Safety"/> that has failed in the present test.</summary>
    public SafetyViolationException? Violation { get; set; }

    public int ProcessStarts => Volatile.Read(ref _processStarts);

    /// <summary>The first silo that has ended by itself.</summary>
    public IWatched? Ended => Array.Find(Watched, static one => one.HasEndedByItself);

    /// <summary>The first line of any log that reports a broken invariant.</summary>
    public string? BrokenInvariant =>
        Watched.SelectMany(static one => one.Lines).FirstOrDefault(Safety.ReportsBrokenInvariant);

    private IWatched[] Watched
    {
        get
        {
            lock (_gate)
            {
                return [.. _watched];
            }
        }
    }

    /// <summary>Every wait calls this, so that no test waits for a silo that has ended.</summary>
    public static void ThrowIfSiloEnded()
    {
        if (Current?.Ended is { } silo)
        {
            throw new SiloEndedException(silo);
        }
    }

    /// <summary>The first and the last lines of a log.</summary>
    public static string Excerpt(string[] lines, int first, int last)
    {
        if (lines.Length - first - last is > 0 and var omitted)
        {
            lines = [.. lines[..first], $"({omitted} more lines)", .. lines[^last..]];
        }

        return string.Join('\n', lines.Select(static line => line.Length > LongestLine ? line[..LongestLine] : line));
    }

    public void NoteRealTime() => _usedRealTime = true;

    public void Add(IWatched watched)
    {
        lock (_gate)
        {
            _watched.Add(watched);
            _processStarts += watched is Child ? 1 : 0;
        }
    }

    /// <summary>Forgets all but what lives on for the next test.</summary>
    public void EndTest()
    {
        (_usedRealTime, Violation) = (false, null);
        lock (_gate)
        {
            _watched.RemoveAll(static one => one.IsDisposed);
        }
    }

    /// <summary>Excerpts from the logs of the latest silos and other programs, and of each silo that has ended by itself.</summary>
    public string DescribeLogs()
    {
        var all = Watched;
        var shown = all.Where(static one => one.IsSilo)
            .TakeLast(MostSilos)
            .Union(all.Where(static one => one.HasEndedByItself))
            .Union(all.Where(static one => !one.IsSilo && one.Lines.Length > 0).TakeLast(MostOthers));
        return string.Concat(
            shown.Select(static one => $"--- log of {one.Name}\n{Excerpt(one.Lines, 20, one.IsSilo ? 150 : 30)}\n")
        );
    }
}
