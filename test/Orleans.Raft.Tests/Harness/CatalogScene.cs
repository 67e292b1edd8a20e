using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A control group's state machine, to which a test applies one command after the other.</summary>
internal sealed class CatalogScene
{
    private long _index;

    /// <summary>A cluster whose founders have registered with binaries of a level.</summary>
    public CatalogScene(string founders = "db-0 db-1 db-2", int level = FeatureLevels.Known)
    {
        var silos = founders
            .Split(' ')
            .Select((silo, i) => new SiloBinding(new ReplicaId(i + 1), silo, Guid.NewGuid(), 0, default));
        Genesis = new Genesis(Guid.NewGuid(), [.. silos]);
        Machine = new MetaMachine(Genesis);
        foreach (var founder in Genesis.Silos)
        {
            Start(founder.Silo, level: level);
        }
    }

    public Genesis Genesis { get; }

    public MetaMachine Machine { get; }

    public Catalog Catalog => Machine.Catalog;

    public SiloBinding this[string silo] => Catalog.BindingOf(silo)!;

    /// <summary>A silo registers, and declares its claim where the level allows that.</summary>
    public void Start(string silo, HolderSetting holderSetting = HolderSetting.None, int level = FeatureLevels.Known)
    {
        var known = Catalog.BindingOf(silo);
        var binding = new SiloBinding(
            default,
            silo,
            known?.Store ?? Guid.NewGuid(),
            (known?.OpenCounter ?? 0) + 1,
            Guid.NewGuid()
        )
        {
            FeatureLevel = level,
        };
        Assert.Null(Apply(new MetaCommand.Announce(binding)));
        if (Catalog.FeatureLevel >= FeatureLevels.Holders && level >= FeatureLevels.Holders)
        {
            Do(new CatalogStep.Declare(silo, binding.Process, holderSetting));
        }
    }

    public void Create(string family, int groups, int factor, string silos) =>
        Do(new CatalogStep.Create(new CatalogFamily(family, groups, factor, 0, [.. silos.Split(' ')])));

    public void Do(params IEnumerable<CatalogStep> steps) =>
        Assert.Null(Apply(new CatalogChange(Catalog.Version, [.. steps])));

    /// <summary>Stores moves, and lets the replicas that leave go.</summary>
    public void Move(IEnumerable<PlacementChange> changes, params CatalogStep[] more)
    {
        Do(changes.Select(static change => new CatalogStep.Move(change)).Concat(more));
        foreach (var placement in Catalog.Placements.Values)
        {
            foreach (var leaving in placement.Replicas.Where(static replica => replica.IsLeaving))
            {
                Apply(new MetaCommand.Forget(placement.Group, leaving.Replica));
            }
        }
    }

    /// <summary>The silos of a group's staying replicas, sorted.</summary>
    public string SilosOf(string family, int index = 0) =>
        string.Join(
            ' ',
            Catalog
                .PlacementOf(new RaftGroupId(family, index))!
                .Staying()
                .Select(static replica => replica.Silo)
                .Order(StringComparer.Ordinal)
        );

    /// <summary>Returns the refusal, or null.</summary>
    public string? Apply(MetaCommand command) => Apply(MetaCodec.Encode(command));

    /// <summary>Returns the refusal, or null.</summary>
    public string? Apply(CatalogChange change) => Apply(MetaCodec.Encode(change));

    private string? Apply(byte[] command) =>
        MetaMachine.RefusalOf(Machine.Apply(new CommandPosition(1, ++_index, 0), command));
}
