using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class CatalogDeltasTests
{
    private static readonly Catalog Empty = CatalogGroups.Begin(new Genesis(Guid.NewGuid(), []));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_delta_gives_the_catalog_of_its_sender_and_is_rejected_only_if_changes_were_undone(bool undoes)
    {
        var seed = Random.Shared.Next();
        var random = new Random(seed);
        var silos = Enumerable.Range(0, 5).Select(_ => (Catalog: Empty, Deltas: new CatalogDeltas())).ToArray();
        var (taken, rejected) = (0, 0);
        for (var step = 0; step < 3_000; step++)
        {
            silos[0].Catalog = Change(silos[0].Catalog, random, undoes);
            var sender = silos[random.Next(silos.Length)];
            ref var receiver = ref silos[random.Next(1, silos.Length)];
            if (sender.Catalog.Version > receiver.Catalog.Version)
            {
                var (delta, checksum) = sender.Deltas.Make(sender.Catalog, receiver.Catalog.Version);
                var whole = receiver.Deltas.Apply(receiver.Catalog, Send(delta), checksum);
                (taken, rejected) = whole is null ? (taken, rejected + 1) : (taken + 1, rejected);
                receiver.Catalog = whole ?? Send(sender.Catalog);
                Assert.True(
                    MetaCodec.Encode(sender.Catalog).SequenceEqual(MetaCodec.Encode(receiver.Catalog)),
                    $"seed {seed} step {step}"
                );
            }
        }

        Assert.True(taken > 0 && (rejected > 0) == undoes, $"seed {seed}: {taken} taken, {rejected} rejected");
    }

    [Fact]
    public void A_delta_has_only_what_has_changed_also_after_a_whole_catalog_has_arrived()
    {
        var (random, deltas) = (new Random(1), new CatalogDeltas());
        var known = Enumerable.Range(0, 100).Aggregate(Empty, (catalog, _) => Change(catalog, random, undoes: false));
        deltas.Make(known, 0);

        var (delta, _) = deltas.Make(Send(Change(known, random, undoes: false)), known.Version);

        Assert.Equal(1, delta.Placements.Count + delta.Audits.Count);
    }

    private static Catalog Send(Catalog catalog) => MetaCodec.ReadCatalog(MetaCodec.Encode(catalog));

    private static Catalog Change(Catalog catalog, Random random, bool undoes)
    {
        var group = new RaftGroupId("orders", random.Next(6));
        var next = catalog with { Version = catalog.Version + 1, BackupMetadata = $"{random.Next()}" };
        var value = undoes ? random.Next(2) : next.Version;
        return random.Next(undoes ? 10 : 8) switch
        {
            < 4 => next with { Placements = next.Placements.SetItem(group, new(group, value, [], [])) },
            < 8 => next with
            {
                Audits = next.Audits.SetItem(group, new(group, default, default) { NextReplica = value }),
            },
            8 => next with { Placements = next.Placements.Remove(group) },
            _ => next with { Audits = next.Audits.Remove(group) },
        };
    }
}
