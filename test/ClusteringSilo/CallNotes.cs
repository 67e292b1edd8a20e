using System.Buffers.Binary;

namespace ClusteringSilo;

/// <summary>The begin or the end of a grain's call. The time is one that all processes of the machine share.</summary>
public readonly record struct CallNote(int Grain, Guid Activation, bool IsEnd, long Time);

/// <summary>Notes of calls, in a file that keeps what was noted when the process is killed.</summary>
public sealed class CallNotes(string path) : IDisposable
{
    private const int Bytes = 8 + 4 + 16 + 1;

    private readonly FileStream _file = new(path, FileMode.Append, FileAccess.Write, FileShare.Read, bufferSize: 0);
    private readonly Lock _lock = new();

    public static IEnumerable<CallNote> Read(string path)
    {
        var bytes = File.ReadAllBytes(path);
        for (var at = 0; at + Bytes <= bytes.Length; at += Bytes)
        {
            var note = bytes.AsSpan(at, Bytes);
            yield return new CallNote(
                BinaryPrimitives.ReadInt32LittleEndian(note[8..]),
                new Guid(note.Slice(12, 16)),
                note[28] == 1,
                BinaryPrimitives.ReadInt64LittleEndian(note)
            );
        }
    }

    public void Add(CallNote note)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, note.Time);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[8..], note.Grain);
        note.Activation.TryWriteBytes(bytes[12..]);
        bytes[28] = note.IsEnd ? (byte)1 : (byte)0;
        lock (_lock)
        {
            _file.Write(bytes);
        }
    }

    public void Dispose() => _file.Dispose();
}
