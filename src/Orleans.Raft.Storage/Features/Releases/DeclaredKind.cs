using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>A kind of state that a grain class of this silo shows.</summary>
/// <param name="GrainType">The grain's type.</param>
/// <param name="StateName">The state's name.</param>
/// <param name="Stored">The class that the provider gets.</param>
internal sealed record DeclaredKind(GrainType GrainType, string StateName, Type Stored)
{
    private readonly bool _isWrapped = DeclaredStates.KindOfStored(Stored) is not StateKind.Persistent;

    /// <summary>The application's class: the state, or the view or the events of an event-sourced grain.</summary>
    public Type Class => _isWrapped ? Stored.GenericTypeArguments[0] : Stored;

    /// <inheritdoc cref="ClassSample.Wrapper"/>
    public string Wrapper => _isWrapped ? Stored.Name.Split('`')[0] : "";

    /// <inheritdoc/>
    public override string ToString() =>
        $"{StateShapes.NameOf(Class)} (state '{StateName}' of the grain type '{GrainType}')";
}

/// <summary>A serializer's generic methods for one class, for code that has only its <see cref="Type"/>.</summary>
internal abstract class TypedSerializer
{
    public static TypedSerializer For(Type type, IGrainStorageSerializer serializer) =>
        (TypedSerializer)Activator.CreateInstance(typeof(Typed<>).MakeGenericType(type), serializer)!;

    public abstract byte[] Write(object? state);

    public abstract object? Read(ReadOnlyMemory<byte> bytes);

    private sealed class Typed<T>(IGrainStorageSerializer serializer) : TypedSerializer
    {
        public override byte[] Write(object? state) => serializer.Serialize((T)state!).ToArray();

        public override object? Read(ReadOnlyMemory<byte> bytes) => serializer.Deserialize<T>(new BinaryData(bytes));
    }
}
