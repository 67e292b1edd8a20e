using System.Security.Cryptography;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Numbers this process's storage operations.</summary>
internal static class OperationIds
{
    // Random for each process, and never zero.
    private static readonly ulong Process = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
    private static long _last;

    /// <summary>An identity that no other operation has or will have.</summary>
    /// <param name="serializer">Which serializer wrote the operation's payload, if it has one.</param>
    public static OperationId Next(SerializerMark serializer = default) =>
        new(Process, (ulong)Interlocked.Increment(ref _last), serializer);
}
