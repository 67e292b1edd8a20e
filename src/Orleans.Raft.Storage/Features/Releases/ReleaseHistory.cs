using System.IO.Compression;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The samples of one kind of state that stored states may still need, oldest first.</summary>
internal sealed record KindSamples(string GrainType, string StateName, ClassSample[] Samples);

/// <summary>A serializer that may have written states of a grain type.</summary>
internal sealed record StateWriter(string GrainType, uint Serializer);

/// <summary>The samples of all kinds of state of one provider. The cluster and backups have it as JSON in Brotli.</summary>
internal sealed record ReleaseHistory(KindSamples[] Kinds)
{
    public static ReleaseHistory Empty { get; } = new([]);

    public static JsonSerializerOptions Json { get; } =
        new(JsonSerializerDefaults.Web)
        {
            WriteIndented = true,
            NewLine = "\n",
            Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
            DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
            RespectNullableAnnotations = true,
            RespectRequiredConstructorParameters = true,
        };

    /// <summary>What <see cref="SerializerCheck"/> has recorded; null for nothing.</summary>
    public StateWriter[]? Writers { get; init; }

    [JsonIgnore]
    public StateWriter[] AllWriters => Writers ?? [];

    public static ReleaseHistory Decode(ReadOnlyMemory<byte> bytes)
    {
        using var json = new BrotliStream(new MemoryStream(bytes.ToArray()), CompressionMode.Decompress);
        return JsonSerializer.Deserialize<ReleaseHistory>(json, Json)!;
    }

    public byte[] Encode()
    {
        var bytes = new MemoryStream();
        using (var json = new BrotliStream(bytes, CompressionLevel.Optimal))
        {
            JsonSerializer.Serialize(json, this, Json);
        }

        return bytes.ToArray();
    }

    public ClassSample[] Of(string grainType, string stateName) =>
        Array.Find(Kinds, kind => kind.GrainType == grainType && kind.StateName == stateName)?.Samples ?? [];

    /// <summary>The history with other samples for one kind; this very object if they are the same.</summary>
    public ReleaseHistory With(string grainType, string stateName, ClassSample[] samples) =>
        samples.SequenceEqual(Of(grainType, stateName), ReferenceEqualityComparer.Instance)
            ? this
            : this with
            {
                Kinds =
                [
                    .. Kinds
                        .Where(kind => kind.GrainType != grainType || kind.StateName != stateName)
                        .Append(new(grainType, stateName, samples))
                        .OrderBy(static kind => kind.GrainType, StringComparer.Ordinal)
                        .ThenBy(static kind => kind.StateName, StringComparer.Ordinal),
                ],
            };

    /// <summary>The history with other writers; this very object if they are the same.</summary>
    public ReleaseHistory WithWriters(IEnumerable<StateWriter> writers) =>
        writers.ToHashSet() is var all && all.SetEquals(AllWriters) ? this : this with { Writers = [.. all] };

    /// <summary>The history after the states of a backup have come into the cluster. Their samples count as older.</summary>
    public ReleaseHistory After(ReleaseHistory restored) =>
        restored.Kinds.Aggregate(WithWriters(AllWriters.Concat(restored.AllWriters)), static (history, kind) =>
        {
            var own = history.Of(kind.GrainType, kind.StateName);
            return kind.Samples.All(sample => own.Any(sample.IsSameAs))
                ? history
                : history.With(
                    kind.GrainType,
                    kind.StateName,
                    [.. kind.Samples, .. own.Where(one => !kind.Samples.Any(one.IsSameAs))]
                );
        });
}
