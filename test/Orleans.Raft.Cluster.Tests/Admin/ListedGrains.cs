using Orleans.Runtime;
using static Orleans.Raft.Cluster.Tests.Admin.MoveListingTests;

namespace Orleans.Raft.Cluster.Tests.Admin;

// Grains with each kind of key, whose classes show the states that a listing must tell apart.

[GenerateSerializer]
public class Tag
{
    [Id(0)]
    public string? Text { get; set; }

    [Id(1)]
    public Guid Unique { get; set; } = Guid.NewGuid();
}

[GenerateSerializer]
public sealed class Boxed<T> : Tag;

public interface ITagGrain : IGrainWithStringKey;

[GrainType("post/tag")]
public sealed class TagGrain(
    [PersistentState(Name, Listed)] IPersistentState<Tag> first,
    [PersistentState("shared", Listed)] IPersistentState<Tag> second
) : Grain, ITagGrain
{
    public object[] States => [first, second];
}

public interface ITwinGrain : IGrainWithStringKey;

[GrainType("twin")]
public sealed class TwinGrain([PersistentState("shared", Listed)] IPersistentState<Tag> first) : Grain, ITwinGrain
{
    public object[] States => [first];
}

public interface ISlotGrain : IGrainWithIntegerCompoundKey;

[GrainType("slot")]
public sealed class SlotGrain([PersistentState("slot", Listed)] IPersistentState<Tag> first) : Grain, ISlotGrain
{
    public object[] States => [first];
}

public interface ISealGrain : IGrainWithGuidKey;

[GrainType("seal")]
public sealed class SealGrain([PersistentState("slot", Listed)] IPersistentState<Tag> first) : Grain, ISealGrain
{
    public object[] States => [first];
}

public interface ICrateGrain<T> : IGrainWithStringKey;

[GrainType("crate`1")]
public sealed class CrateGrain<T>(
    [PersistentState("crate", Listed)] IPersistentState<Boxed<T>> first,
    [PersistentState("declared", Listed)] IPersistentState<Tag> second,
    [PersistentState("lid", Listed)] IPersistentState<Tag> third
) : Grain, ICrateGrain<T>
{
    public object[] States => [first, second, third];
}
