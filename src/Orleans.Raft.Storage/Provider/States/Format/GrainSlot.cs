using System.Buffers;
using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// The slot of a grain state: XXH64 (seed 0) over service id, provider name, grain type, grain key and, where the
/// family's <see cref="SlotRule"/> includes it, state name, each as UTF-8 or raw bytes after its length as four
/// little-endian bytes; the slot is the low 12 bits. Golden-tested; a change would make every stored state disappear.
/// </summary>
internal static class GrainSlot
{
    /// <summary>The slot, 0 to 4,095.</summary>
    public static ushort Of(SlotRule rule, string serviceId, string providerName, GrainId grainId, string stateName)
    {
        var hashedName = rule switch
        {
            SlotRule.State => stateName,
            SlotRule.Grain => null,
            _ => throw new NotSupportedException(
                $"The groups of provider {providerName} have slots by rule {(int)rule}, which a newer release made. "
                    + "Upgrade this silo."
            ),
        };
        return (ushort)(Hash(serviceId, providerName, grainId, hashedName) % SlotMap.Count);
    }

    /// <summary>The full 64-bit hash; with a null state name, the hash of the grain alone.</summary>
    public static ulong Hash(string serviceId, string providerName, GrainId grainId, string? stateName)
    {
        var hash = new XxHash64();
        Append(hash, serviceId);
        Append(hash, providerName);
        Append(hash, grainId.Type.AsSpan());
        Append(hash, grainId.Key.AsSpan());
        if (stateName is not null)
        {
            Append(hash, stateName);
        }

        return hash.GetCurrentHashAsUInt64();
    }

    private static void Append(XxHash64 hash, string part)
    {
        var bytes = ArrayPool<byte>.Shared.Rent(Encoding.UTF8.GetMaxByteCount(part.Length));
        Append(hash, bytes.AsSpan(0, Encoding.UTF8.GetBytes(part, bytes)));
        ArrayPool<byte>.Shared.Return(bytes);
    }

    private static void Append(XxHash64 hash, ReadOnlySpan<byte> part)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, part.Length);
        hash.Append(length);
        hash.Append(part);
    }
}
