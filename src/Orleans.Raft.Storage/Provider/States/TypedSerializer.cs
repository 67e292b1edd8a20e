using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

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
