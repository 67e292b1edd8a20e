using Google.Protobuf;
using Orleans.Raft.Wire;
using Xunit;
using Schema = Orleans.Raft.Wire.Schema;

namespace Orleans.Raft.Tests.Wire;

/// <summary>
/// The bytes in <c>Golden/catalog.txt</c> were written by the 0.1.0 preview, from <see cref="CatalogValues"/>.
/// </summary>
public sealed class CatalogBytesTests
{
    private static readonly Dictionary<string, byte[]> Golden = File.ReadLines(
            Path.Combine(AppContext.BaseDirectory, "Wire/Golden/catalog.txt")
        )
        .Select(line => line.Split(' '))
        .ToDictionary(parts => parts[0], parts => Convert.FromHexString(parts.ElementAtOrDefault(1) ?? ""));

    public static TheoryData<string> Names => [.. CatalogValues.All.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void What_the_first_release_stored_is_read_as_what_it_was_and_written_alike(string name)
    {
        var (bytes, again) = CatalogValues.All[name];
        Assert.Equal(Convert.ToHexString(Golden[name]), Convert.ToHexString(bytes));
        Assert.Equal(Convert.ToHexString(Golden[name]), Convert.ToHexString(again(Golden[name])));
    }

    [Fact]
    public void Lists_of_numbers_are_read_packed_and_unpacked()
    {
        // Group orders/1, then removed replicas packed (1, 300) and one more unpacked.
        byte[] placement = [0x0a, 8, .. "orders/1"u8, 0x22, 3, 1, 0xac, 2, 0x20, 5];
        byte[] catalog = [0x2a, (byte)placement.Length, .. placement];
        var read = Assert.Single(MetaCodec.ReadCatalog(catalog).Placements.Values);
        Assert.Equal([1, 300, 5], read.Removed.Select(replica => replica.Value));
    }

    [Fact]
    public void Fields_of_a_later_version_are_skipped()
    {
        byte[] later = [.. Golden["catalog"], 0xfa, 0x01, 1, 9, 0xf8, 0x01, 5];
        Assert.Equal(Golden["catalog"], MetaCodec.Encode(MetaCodec.ReadCatalog(later)));
    }

    [Fact]
    public void The_rule_of_a_familys_slots_comes_back()
    {
        var family = new CatalogFamily("orders", 3, 3, 5, ["s1"]) { SlotRule = SlotRule.Grain };
        var record = MetaCodec.ReadGroupRecord(MetaCodec.Encode(new GroupRecord(family, new(1), [])));
        Assert.Equal(SlotRule.Grain, record.Family.SlotRule);
    }

    [Fact]
    public void An_error_names_the_value_and_what_was_expected()
    {
        var placement = new Schema.GroupPlacement { Group = "nothing" };
        var bytes = new Schema.Catalog { Placements = { placement } }.ToByteArray();
        Assert.Equal(
            $"Catalog of {bytes.Length} bytes: expected a group, found 'nothing'.",
            Assert.Throws<WireFormatException>(() => MetaCodec.ReadCatalog(bytes)).Message
        );
    }

    [Fact]
    public void Changed_and_random_bytes_are_read_or_refused_by_one_exception()
    {
        var random = new Random(20261124);
        for (var i = 0; i < 50_000; i++)
        {
            var (name, golden) = Golden.ElementAt(random.Next(Golden.Count));
            var bytes = random.Next(10) == 0 ? new byte[random.Next(64)] : golden[..random.Next(golden.Length + 1)];
            for (var changes = random.Next(1, 4); changes > 0 && bytes.Length > 0; changes--)
            {
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            }

            Assert.True(
                Record.Exception(() => CatalogValues.All[name].Again(bytes)) is null or WireFormatException,
                $"{name} {Convert.ToHexString(bytes)}"
            );
        }
    }
}
