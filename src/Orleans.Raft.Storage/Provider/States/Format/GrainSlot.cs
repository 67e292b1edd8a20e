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
    private const int MaxStackBytes = 1024;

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
        var type = grainId.Type.AsSpan();
        var key = grainId.Key.AsSpan();
        var characters = serviceId.Length + providerName.Length + (stateName?.Length ?? 0);
        var most = (5 * sizeof(int)) + type.Length + key.Length + Encoding.UTF8.GetMaxByteCount(characters);
        var bytes = most <= MaxStackBytes ? stackalloc byte[most] : new byte[most];
        var length = Write(bytes, serviceId);
        length += Write(bytes[length..], providerName);
        length += Write(bytes[length..], type);
        length += Write(bytes[length..], key);
        if (stateName is not null)
        {
            length += Write(bytes[length..], stateName);
        }

        return XxHash64.HashToUInt64(bytes[..length]);
    }

    private static int Write(Span<byte> into, string part)
    {
        var length = Encoding.UTF8.GetBytes(part, into[sizeof(int)..]);
        BinaryPrimitives.WriteInt32LittleEndian(into, length);
        return sizeof(int) + length;
    }

    private static int Write(Span<byte> into, ReadOnlySpan<byte> part)
    {
        part.CopyTo(into[sizeof(int)..]);
        BinaryPrimitives.WriteInt32LittleEndian(into, part.Length);
        return sizeof(int) + part.Length;
    }
}
