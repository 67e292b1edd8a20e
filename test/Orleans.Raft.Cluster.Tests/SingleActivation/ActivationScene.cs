using System.Globalization;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Clustering;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>
/// Three silos of a rig that call each other's grains all the time. Between each two is a cable for Orleans' calls and
/// one for the membership's votes, one for each way.
/// </summary>
internal sealed class ActivationScene : IAsyncDisposable
{
    public const int Count = 3;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(90);

    private static readonly int[] All = [.. Enumerable.Range(0, Count)];

    private readonly SiloRig _rig = new();
    private readonly Dictionary<(int From, int To), Cable> _calls = [];
    private readonly Dictionary<(int From, int To), Cable> _votes = [];
    private readonly List<CutProxy> _ends = [];
    private readonly string[] _arguments;

    public ActivationScene(TimeSpan lease)
    {
        foreach (var way in All.SelectMany(static _ => All, static (from, to) => (from, to)))
        {
            (_calls[way], _votes[way]) = (new Cable(), new Cable());
        }

        _arguments =
        [
            .. All.Select(silo =>
            {
                var known = Open(
                    new CutProxy(_rig[silo + 1].SiloPort, cableOf: name =>
                        _calls[(All.Single(other => Name(other) == name), silo)]
                    )
                );

                // A voter says of itself an address at which nothing listens, so that all go through the cables.
                var voters = All.ToDictionary(Name, voter =>
                    voter == silo
                        ? "127.0.0.1:9"
                        : Open(new CutProxy(_rig[voter + 1].VoterPort, _votes[(silo, voter)])).Address
                );
                var place = _rig.ArgumentsOf(Name(silo)) with { Voters = voters };
                return string.Create(
                    CultureInfo.InvariantCulture,
                    $"activation {known.Port} {_rig[silo + 1].VoterPort} {lease.TotalSeconds} \"{Notes(silo)}\" {place}"
                );
            }),
        ];
        Array.ForEach(All, Start);
    }

    /// <summary>What the silos have noted until now.</summary>
    public ActivationHistory History => new(All.Select(Notes).Select(CallNotes.Read));

    /// <summary>What grains with a state have answered until now, if the lease is below 0.</summary>
    public List<TallyAnswer> Tallies => [.. All.SelectMany(silo => TallyAnswers.Read($"{Notes(silo)}.tallies"))];

    /// <summary>What the silos have printed since they were last started, without their counts.</summary>
    public string Output =>
        string.Join(
            '\n',
            Processes.SelectMany(static silo =>
                silo.Output.Split('\n')
                    .Where(static line => !line.StartsWith("> called", StringComparison.Ordinal))
                    .Select(line => $"{silo.Name} {line}")
            )
        );

    /// <summary>How often the silos have declared one dead since they were last started.</summary>
    public int Declarations => Output.AsSpan().Count("was declared dead. Its grains");

    /// <summary>The silos' present processes.</summary>
    public IReadOnlyList<Child> Processes => Array.ConvertAll(All, silo => this[silo]);

    public Child this[int silo] => _rig[silo + 1].Process;

    /// <summary>
    /// Waits until the history is so while a silo is harmed. On a busy machine Orleans may have evicted another one, too;
    /// that is started again, or there would be no majority.
    /// </summary>
    public Task<ActivationHistory> UntilAsync(int harmed, Func<ActivationHistory, bool> isSo) =>
        Until.AsyncTrue(
            () =>
            {
                StartEnded(All.Where(silo => silo != harmed));
                return Task.FromResult(History);
            },
            isSo
        );

    /// <summary>Changes the cables of a silo's calls.</summary>
    public void TreatCalls(int silo, CableState state, bool outgoing = true, bool incoming = true) =>
        Treat(_calls, silo, state, outgoing, incoming);

    /// <summary>Changes the cables of a silo's votes.</summary>
    public void TreatVotes(int silo, CableState state, bool outgoing = true, bool incoming = true) =>
        Treat(_votes, silo, state, outgoing, incoming);

    /// <summary>All cables are whole again.</summary>
    public void Mend()
    {
        foreach (var cable in _calls.Values.Concat(_votes.Values))
        {
            cable.Become(CableState.Whole);
        }
    }

    /// <summary>
    /// Waits until calls of all silos are answered, for a while, and all see each other; starts those again that were
    /// killed or have ended themselves. Returns how many these were.
    /// </summary>
    /// <param name="seconds">How long all must serve: a silo that was declared dead ends within three.</param>
    public async Task<int> AllServeAsync(int seconds = 3)
    {
        var start = TimeProvider.System.GetTimestamp();
        var (starts, steady) = (0, 0);
        var called = new long[Count];
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (steady < seconds)
        {
            await pace.WaitForNextTickAsync();
            var before = starts;
            var reports = Processes.Select(Report).ToList();
            starts += StartEnded(All);
            var serve =
                starts == before
                && All.All(silo => reports[silo].Members == Count && reports[silo].Called > called[silo]);
            steady = serve ? steady + 1 : 0;
            called = [.. reports.Select(static report => report.Called)];
            if (TimeProvider.System.GetElapsedTime(start) > Limit)
            {
                throw new TimeoutException($"The silos don't serve again. Output:\n{Output}");
            }
        }

        return starts;
    }

    public async ValueTask DisposeAsync()
    {
        await _rig.DisposeAsync();
        foreach (var end in _ends)
        {
            await end.DisposeAsync();
        }
    }

    private static string Name(int silo) => $"s{silo + 1}";

    private static void Treat(
        Dictionary<(int From, int To), Cable> cables,
        int silo,
        CableState state,
        bool outgoing,
        bool incoming
    )
    {
        foreach (var ((from, to), cable) in cables)
        {
            if ((outgoing && from == silo) || (incoming && to == silo))
            {
                cable.Become(state);
            }
        }
    }

    /// <summary>What a silo has said last; nothing before it serves.</summary>
    private static (long Called, int Members) Report(Child silo)
    {
        if (silo.LastEvent("called ") is not { } line)
        {
            return default;
        }

        var words = line.Split(' ');
        return (long.Parse(words[1], CultureInfo.InvariantCulture), int.Parse(words[3], CultureInfo.InvariantCulture));
    }

    private int StartEnded(IEnumerable<int> silos)
    {
        var ended = silos.Where(silo => this[silo].HasExited).ToList();
        ended.ForEach(Start);
        return ended.Count;
    }

    private string Notes(int silo) => _rig.PathOf($"{Name(silo)}.notes");

    // Each silo that ends is started again.
    private void Start(int silo) => _rig[silo + 1].LaunchClustering(_arguments[silo]).ExpectEnd();

    private CutProxy Open(CutProxy end)
    {
        _ends.Add(end);
        return end;
    }
}
