using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>A membership table of the silos s1, s2 …, of which the first are voters.</summary>
internal sealed class SiloTable
{
    public static readonly DateTimeOffset Now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly Dictionary<int, SiloRow> _latest = [];
    private readonly int _voters;

    public SiloTable(int silos, int voters)
    {
        _voters = voters;
        Enumerable.Range(1, silos).ToList().ForEach(silo => Start(silo));
    }

    public TableView View { get; private set; } = TableView.Empty;

    public SiloRow this[int silo]
    {
        get => _latest[silo];
        set => View = View with { Rows = View.Rows.SetItem(value.Silo, _latest[silo] = value) };
    }

    public void Start(int silo, SiloStatus status = SiloStatus.Active)
    {
        this[silo] = new SiloRow
        {
            Silo = $"127.0.0.{silo}:11111@{View.Rows.Count + 1}",
            SiloName = $"s{silo}",
            Status = (int)status,
            ProxyPort = 30_000,
            AliveTime = Now.UtcTicks,
        };
        if (silo <= _voters)
        {
            var voter = new VoterBinding { Name = $"s{silo}", OwnSilo = this[silo].Silo };
            View = View with { Voters = View.Voters.SetItem(silo, voter) };
        }
    }

    /// <summary>An eviction, or a regular stop if the silo ends itself.</summary>
    public void End(int silo, int by) =>
        this[silo] = this[silo] with { Status = SiloRow.Dead, Suspicions = [new(this[by].Silo, Now.UtcTicks)] };
}
