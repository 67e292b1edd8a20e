using System.Collections.Concurrent;
using Orleans.Serialization.TypeSystem;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Connects streams and journals with the guard of one provider.</summary>
internal sealed class StoredClasses(Release release, PayloadGuard guard, TypeConverter types) : IStoredClasses
{
    // A client may send any number of names.
    private const int MaxNames = 10_000;

    private readonly ConcurrentDictionary<string, Type?> _named = new(StringComparer.Ordinal);

    /// <inheritdoc/>
    public void RecordEvents(ReadOnlySpan<object?> events)
    {
        foreach (var one in events)
        {
            Record(one?.GetType());
        }
    }

    /// <inheritdoc/>
    public void RecordEvents(ReadOnlyMemory<byte> events)
    {
        foreach (var name in EventReader.FindTypeNames(events.Span))
        {
            if (_named.TryGetValue(name, out var type))
            {
                Record(type);
            }
            else if (_named.Count < MaxNames)
            {
                Record(_named[name] = EventReader.TryResolve(types, name));
            }
        }
    }

    /// <inheritdoc/>
    public ValueTask PassAsync(CancellationToken cancellationToken) =>
        release.Serializers.Gate.PassAsync(cancellationToken);

    private void Record(Type? type)
    {
        if (type is not null && guard.HasBegun && release.Unlisted.OfEvent(type) is { } kind)
        {
            guard.Recorder.RecordSoon(kind, kind.Serializer!.Id);
        }
    }
}
