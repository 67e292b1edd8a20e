using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>Numbers this process's storage operations.</summary>
internal static class OperationIds
{
    /// <summary>An identity that no other operation has or will have.</summary>
    /// <param name="serializer">Which serializer wrote the operation's payload, if it has one.</param>
    public static OperationId Next(SerializerId serializer = default) =>
        new(Platform.Current.Id, Platform.Current.NextSerial(), serializer);

    /// <summary>The same for the clear of a state.</summary>
    public static OperationId NextClearOf<T>(IGrainState<T> state) =>
        Next(state is IPlaceholderSource { IsPlaceholder: true } ? SerializerId.Placeholder : default);
}
