using System.Security.Cryptography;
using System.Text;

namespace Orleans.Raft.ClusterSimulation;

[GenerateSerializer]
internal sealed record Item(string Value, string Owner, int Rank, string[] Tags, string Padding)
{
    /// <summary>The rank on which the selector of the tags throws.</summary>
    public const int Poison = 99;

    public static Item None { get; } = new("", "", 0, [], "");
}

/// <summary>An entry as the model has it. Entries sort by these members.</summary>
internal readonly record struct ModelEntry(string Text, int Number, string Key) : IComparable<ModelEntry>
{
    /// <summary>Texts that agree in so many characters are sorted by their hashes.</summary>
    public const int Ordered = 510;

    private string Place =>
        Text.Length <= Ordered
            ? Text
            : Text[..Ordered] + Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(Text)));

    public int CompareTo(ModelEntry other) =>
        Text != other.Text ? string.CompareOrdinal(Place, other.Place)
        : Number != other.Number ? Number.CompareTo(other.Number)
        : string.CompareOrdinal(Key, other.Key);
}

/// <summary>An index of the application, and what it means without any of the product's encodings.</summary>
/// <param name="Declaration">What a silo declares.</param>
/// <param name="Name">Its name.</param>
/// <param name="Version">Its version.</param>
/// <param name="Values">The values of an item's entries; null if the selector throws.</param>
internal sealed record ItemIndex(
    RaftIndex<Item> Declaration,
    string Name,
    int Version,
    Func<Item, IEnumerable<(string Text, int Number)>?> Values
)
{
    public const string State = "item";

    private static readonly RaftIndexBuilder<Item> Items = RaftIndex.For<Item>(GrainType.Create(State), State);

    private static readonly ItemIndex ByOwner = new(
        Items.On("by-owner", static item => item.Owner).ThenByDescending(static item => item.Rank),
        "by-owner",
        1,
        static item => [(item.Owner, -item.Rank)]
    );

    private static readonly ItemIndex ByOwnerChanged = new(
        Items.On("by-owner", static item => item.Owner).ThenByDescending(static item => -item.Rank).Version(2),
        "by-owner",
        2,
        static item => [(item.Owner, item.Rank)]
    );

    private static readonly ItemIndex ByTag = new(
        Items
            .OnEach("by-tag", static item => item.Rank == Item.Poison ? throw new FormatException() : item.Tags)
            .IgnoreCase(),
        "by-tag",
        1,
        static item =>
            item.Rank == Item.Poison
                ? null
                : item.Tags.Select(static tag => tag.ToUpperInvariant()).Distinct().Select(static tag => (tag, 0))
    );

    public static ItemIndex[] All { get; } = [ByOwner, ByOwnerChanged, ByTag];

    /// <summary>What a process declares. Any deployment may follow any other, and the first machine has some index.</summary>
    public static ItemIndex[] Deploy(SimMachine machine) =>
        machine.World.Random.Next(machine.Number == 1 ? 2 : 0, 6) switch
        {
            < 2 => [],
            < 5 => [ByOwner, ByTag],
            _ => [ByOwnerChanged, ByTag],
        };

    /// <summary>What a silo declares.</summary>
    public static IEnumerable<ItemIndex> Of(SimSilo silo) =>
        All.Where(index =>
            silo
                .Services.GetRequiredKeyedService<Storage.Indexes.LocalIndexes>(SiloServices.Storage)
                .Find(index.Name, index.Version)
                is not null
        );

    /// <summary>A text as the first column compares it.</summary>
    public string Fold(string text) => Name == ByTag.Name ? text.ToUpperInvariant() : text;

    public IEnumerable<ModelEntry> EntriesOf(string key, Item? item) =>
        ((item is null ? null : Values(item)) ?? []).Select(one => new ModelEntry(one.Text, one.Number, key));

    public bool FailsOn(Item? item) => item is not null && Values(item) is null;

    public override string ToString() => $"{Name} {Version}";
}
