using System.Buffers;
using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;
using Schema = Orleans.Raft.Wire.Schema;

namespace Orleans.Raft.Tests.Hosting;

public sealed class CatalogChangeTests
{
    private readonly CatalogScene _scene = new();

    [Fact]
    public void Of_two_changes_that_were_planned_from_one_catalog_the_second_is_refused()
    {
        var version = _scene.Catalog.Version;
        Assert.Null(_scene.Apply(new CatalogChange(version, [new CatalogStep.Retire("db-0")])));
        Assert.Equal(
            WireTexts.CatalogOutdated,
            _scene.Apply(new CatalogChange(version, [new CatalogStep.Retire("db-1")]))
        );
        Assert.Equal(["db-1", "db-2"], Holders.Of(_scene.Catalog));
    }

    [Fact]
    public void A_change_with_an_impossible_step_changes_nothing()
    {
        _scene.Start("web");
        _scene.Create("orders", 1, 1, "web");
        CatalogStep[] impossible =
        [
            new CatalogStep.Forget("db-1"),
            new CatalogStep.Forget("web"),
            new CatalogStep.Admit("typo"),
            new CatalogStep.Create(new CatalogFamily("orders", 1, 1, 0, ["db-0"])),
            new CatalogStep.Create(new CatalogFamily("carts", 1, 0, 0, [])),
            new CatalogStep.Create(new CatalogFamily("carts", 1, 2, 0, ["db-0", "db-0"])),
            new CatalogStep.Create(new CatalogFamily("carts", 1, 1, 0, ["typo"])),
            new CatalogStep.Move(new PlacementChange(new RaftGroupId("orders", 0), [], ["web"])),
        ];
        var before = _scene.Catalog;
        Assert.All(impossible, step =>
            Assert.NotNull(_scene.Apply(new CatalogChange(null, [new CatalogStep.Retire("db-0"), step])))
        );
        Assert.Same(before, _scene.Catalog);
    }

    [Fact]
    public void No_change_is_applied_while_a_silo_in_service_runs_older_binaries()
    {
        var scene = new CatalogScene(level: 5);
        scene.Start("db-0");
        scene.Start("db-1");
        var change = new CatalogChange(null, [new CatalogStep.SetControlFactor(5)]);
        Assert.Contains("upgrade", scene.Apply(change), StringComparison.Ordinal);
        scene.Start("db-2");
        Assert.Null(scene.Apply(change));
    }

    [Fact]
    public void The_older_command_still_spreads_a_family_over_all_silos_in_service_since_logs_are_replayed()
    {
        _scene.Start("web", HolderSetting.Declines);
        Assert.Null(_scene.Apply(new MetaCommand.Create(new CatalogFamily("orders", 4, 3, 0, []))));
        Assert.Equal(["db-0", "db-1", "db-2", "web"], _scene.Catalog.Families[0].Silos.AsEnumerable());
    }

    [Fact]
    public void A_late_declaration_of_a_former_process_is_ignored()
    {
        var former = _scene["db-0"].Process;
        _scene.Start("db-0", HolderSetting.Declines);
        _scene.Do(new CatalogStep.Declare("db-0", former, HolderSetting.Holds));
        Assert.Equal(HolderSetting.Declines, _scene["db-0"].HolderSetting);
    }

    [Fact]
    public void A_saved_catalog_keeps_its_holders_and_has_a_group_name_that_older_binaries_cannot_read()
    {
        _scene.Start("extra");
        _scene.Start("db-7", HolderSetting.Holds);
        _scene.Do(new CatalogStep.Admit("extra"), new CatalogStep.SetControlFactor(5));
        var saved = Save(_scene.Machine);
        var name = Assert.Single(Schema.Catalog.Parser.ParseFrom(saved).Placements).Group;
        Assert.False(RaftGroupId.TryParse(name, out _));

        var other = new MetaMachine(_scene.Genesis);
        other.Restore(new ReadOnlySequence<byte>(saved));
        Assert.Equal(["db-0", "db-1", "db-2", "extra", "db-7"], Holders.Of(other.Catalog));
        Assert.Equal(5, other.Catalog.ControlFactor);
        Assert.Equal(saved, Save(other));
    }

    [Fact]
    public void Until_the_level_has_risen_a_catalog_is_saved_as_older_binaries_save_it()
    {
        var scene = new CatalogScene(level: 5);
        scene.Start("db-0");
        Assert.Equal(MetaCodec.Encode(scene.Catalog), Save(scene.Machine));
    }

    [Fact]
    public void A_saved_catalog_of_a_later_level_is_not_loaded()
    {
        var later = MetaCodec.EncodeSaved(_scene.Catalog with { FeatureLevel = FeatureLevels.Known + 1 });
        var refusal = Assert.Throws<NotSupportedException>(() =>
            _scene.Machine.Restore(new ReadOnlySequence<byte>(later))
        );
        Assert.Contains("Upgrade this silo", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_bytes_of_a_change_stay_as_released()
    {
        var change = new CatalogChange(
            7,
            [
                new CatalogStep.Declare("a", default, HolderSetting.Holds),
                new CatalogStep.Create(new CatalogFamily("f", 2, 1, 0, ["a"])),
                new CatalogStep.Move(new PlacementChange(new RaftGroupId("f", 0), ["b"], ["a"])),
                new CatalogStep.Admit("b"),
                new CatalogStep.Retire("a"),
                new CatalogStep.Forget("c"),
                new CatalogStep.SetControlFactor(5),
            ]
        );
        const string Released =
            "6A3B0808"
            + "12070A050A01611802"
            + "120C120A0A0166100218012A0161"
            + "120D1A0B0A03662F301201621A0161"
            + "1203220162"
            + "12032A0161"
            + "1203320163"
            + "12023805";
        Assert.Equal(Released, Convert.ToHexString(MetaCodec.Encode(change)));
        Assert.Equal(
            Released,
            Convert.ToHexString(MetaCodec.Encode(MetaCodec.ReadChange(Convert.FromHexString(Released))))
        );
    }

    private static byte[] Save(MetaMachine machine)
    {
        var output = new ArrayBufferWriter<byte>();
        machine.Snapshot(output);
        return output.WrittenSpan.ToArray();
    }
}
