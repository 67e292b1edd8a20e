using System.Text;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Makes most states large enough for a base and patches, in the runs that lower the limits.</summary>
internal static class Filling
{
    private static readonly byte[] Common = new Random(1).GetItems("0123456789abcdef"u8, 2 << 10);

    /// <summary>Bytes that follow from a state's value, and differ in a few places from those of other values.</summary>
    public static byte[]? Of(World world, string? value)
    {
        if (world.LimitDivisor == 1 || value is null or [.., '7'])
        {
            return null;
        }

        var bytes = Common[..Math.Clamp((16 << 10) / world.LimitDivisor, 640, Common.Length)];
        Encoding.UTF8.GetBytes(value, bytes.AsSpan(value[^1] * 37 % 500));
        return bytes;
    }

    /// <summary>The value of a note, whose filling must be the one that was written with it.</summary>
    public static string Check(World world, Note note)
    {
        var value = note.Text.TrimEnd();
        return note.Filling.AsSpan().SequenceEqual(Of(world, value))
            ? value
            : throw new ViolationException($"the value {value} was read with bytes that were not written with it");
    }
}
