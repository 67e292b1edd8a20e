using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;

namespace Orleans.Raft.Journaling;

/// <summary>
/// The journals whose last write from this silo has an unknown outcome, each with the version that the write expected. The
/// next read on this silo first makes sure that the write can't apply afterwards. A write that is forgotten at the limit
/// costs the next writer a conflict if it applies late.
/// </summary>
internal sealed class InDoubtJournalWrites
{
    private const int Limit = 10_000;

    private readonly ConcurrentDictionary<string, ByteString> _expected = new(StringComparer.Ordinal);

    public void Add(string id, ByteString expected)
    {
        if (_expected.Count >= Limit)
        {
            // Journals that were read on other silos since would never be removed.
            _expected.Clear();
        }

        _expected[id] = expected;
    }

    public bool TryFind(string id, [NotNullWhen(true)] out ByteString? expected) =>
        _expected.TryGetValue(id, out expected);

    public void Remove(string id, ByteString expected) => _expected.TryRemove(KeyValuePair.Create(id, expected));
}
