using System.Buffers.Binary;
using System.Globalization;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Names the delivery of one event to one subscription, within a queue.</summary>
/// <param name="Number">The number of the event's entry.</param>
/// <param name="Place">The event's place in it; <see cref="StreamWakeUpEvent.Place"/> for a call without an event.</param>
/// <param name="Subscription">Orleans' id of the subscription.</param>
internal readonly record struct DeliveryId(long Number, int Place, Guid Subscription)
{
    public const int Size = sizeof(long) + sizeof(int) + 16;

    public static DeliveryId Decode(ReadOnlySpan<byte> bytes) =>
        bytes.Length < Size
            ? default
            : new(
                BinaryPrimitives.ReadInt64BigEndian(bytes),
                BinaryPrimitives.ReadInt32BigEndian(bytes[8..]),
                new Guid(bytes[12..Size])
            );

    /// <summary>Reads what <see cref="Format"/> has written.</summary>
    public static bool TryParse(string text, out int queue, out DeliveryId id)
    {
        var parts = text.Split('.');
        var number = 0L;
        var place = 0;
        var subscription = Guid.Empty;
        queue = 0;
        var isValid =
            parts.Length == 4
            && int.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out queue)
            && long.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out number)
            && int.TryParse(parts[2], NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out place)
            && Guid.TryParseExact(parts[3], "N", out subscription);
        id = new DeliveryId(number, place, subscription);
        return isValid;
    }

    /// <summary>The id as operators see it. It needs no quoting in a shell or a URL.</summary>
    public string Format(int queue) =>
        string.Create(CultureInfo.InvariantCulture, $"{queue}.{Number}.{Place}.{Subscription:N}");

    /// <summary>Its members in order, big-endian, so that rows sort by token.</summary>
    public byte[] Encode()
    {
        var bytes = new byte[Size];
        BinaryPrimitives.WriteInt64BigEndian(bytes, Number);
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(8), Place);
        Subscription.TryWriteBytes(bytes.AsSpan(12));
        return bytes;
    }
}
