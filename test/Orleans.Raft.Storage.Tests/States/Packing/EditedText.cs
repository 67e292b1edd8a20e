using System.Text;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Lines that look alike, as the items of a serialized list do.</summary>
internal sealed class EditedText
{
    private readonly Random _random;
    private readonly List<string> _lines;

    public EditedText(int bytes, int seed = 1)
    {
        _random = new(seed);
        _lines = [.. Enumerable.Range(0, bytes / 100).Select(_ => NewLine())];
    }

    public string Text => string.Concat(_lines);

    public byte[] Bytes => Encoding.UTF8.GetBytes(Text);

    /// <summary>A plain write of some bytes over a record, in a group that owns all slots.</summary>
    public static GrainCommand WriteOf(byte[] bytes, GrainRecord? stored = null) =>
        GrainCommand.Write(
            new(0, BackedReplica.Key(1), null!),
            OperationIds.Next(SerializerId.Binary),
            WritePrecondition.Of(stored),
            bytes
        );

    /// <summary>Inserts, removes or replaces a line.</summary>
    public EditedText Edit()
    {
        var (at, kind) = (_random.Next(_lines.Count), _random.Next(3));
        _lines.RemoveRange(at, kind == 0 ? 0 : 1);
        _lines.InsertRange(at, kind == 1 ? [] : [NewLine()]);
        return this;
    }

    private string NewLine() => $"type: Shop.Orders.OrderLine, Shop; id: {_random.GetHexString(48)}".PadRight(100);
}
