using System.IO.Compression;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Releases;

/// <summary>A kind of state: all states of one name in the grains of one type.</summary>
internal readonly record struct KindName(string GrainType, string StateName)
{
    /// <inheritdoc/>
    public override string ToString() => $"{GrainType}/{StateName}";
}

/// <summary>How releases have stored one kind of state.</summary>
/// <param name="GrainType">The grain's type.</param>
/// <param name="StateName">The state's name.</param>
/// <param name="Samples">Those of serializers without a <see cref="Contract"/>, and those of 0.6.0, oldest
/// first.</param>
internal sealed record KindHistory(string GrainType, string StateName, ClassSample[] Samples)
{
    /// <summary>Of one serializer, the last has started last.</summary>
    public StateLayout[]? Layouts { get; init; }

    [JsonIgnore]
    public StateLayout[] AllLayouts => Layouts ?? [];

    [JsonIgnore]
    public KindName Name => new(GrainType, StateName);

    /// <summary>Whether it has the same samples and layouts, with the same findings.</summary>
    public bool IsSameAs(KindHistory other) =>
        Samples.SequenceEqual(other.Samples, ReferenceEqualityComparer.Instance)
        && AllLayouts.Select(Summary).SequenceEqual(other.AllLayouts.Select(Summary));

    /// <summary>The history after the states of a backup have come into the cluster.</summary>
    /// <remarks>
    /// The backup's samples and layouts count as older, and what either side has not found must be searched again.
    /// </remarks>
    public KindHistory After(KindHistory restored)
    {
        var older = restored
            .AllLayouts.ExceptBy(AllLayouts.Select(static one => one.Tag), static one => one.Tag)
            .ToList();
        return this with
        {
            Samples = restored.Samples.All(sample => Samples.Any(sample.IsSameAs))
                ? Samples
                : [.. restored.Samples, .. Samples.Where(one => !restored.Samples.Any(one.IsSameAs))],
            Layouts = older is [] && Layouts is null ? null : [.. older, .. AllLayouts.Select(Merged)],
        };

        StateLayout Merged(StateLayout own) =>
            Array.Find(restored.AllLayouts, one => one.Tag == own.Tag) is { } same
                ? own with
                {
                    Parent = own.Parent == 0 && older.Exists(one => one.Tag == same.Parent) ? same.Parent : own.Parent,
                    Unneeded = own.Unneeded?.Intersect(same.Unneeded ?? []).ToArray(),
                    Accepted = same.Accepted is null ? own.Accepted : [.. same.Accepted.Union(own.Accepted ?? [])],
                }
                : own;
    }

    private static string Summary(StateLayout one) =>
        $"{one.Tag} {one.Parent} {string.Join(' ', one.Unneeded ?? [])}; {string.Join(' ', one.Accepted ?? [])}";
}

/// <summary>A serializer that may have written states of a grain type.</summary>
internal sealed record StateWriter(string GrainType, uint Serializer);

/// <summary>A release that silos have run last.</summary>
/// <param name="Id">See <see cref="Release.IdOf(States.StateSerializer, IEnumerable{string})"/>.</param>
/// <param name="Kinds">The kinds of state that it has.</param>
/// <param name="Silos">The silos, the latest last.</param>
internal sealed record SiloRelease(string Id, KindName[] Kinds, string[] Silos)
{
    /// <inheritdoc cref="SelectorCheck.Codes"/>
    public string[]? Selectors { get; init; }
}

/// <summary>
/// What the releases of an application have recorded for one provider. The cluster and backups have it as JSON in
/// Brotli.
/// </summary>
internal sealed record ReleaseHistory(KindHistory[] Kinds)
{
    // Workers may have a new name at each start.
    private const int MaxReleases = 16;
    private const int MaxSilos = 512;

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

    /// <summary>What <see cref="SelectorCheck"/> has recorded; null for nothing.</summary>
    public string[]? Selectors { get; init; }

    /// <summary>Changes whenever an index is told to build again.</summary>
    public Guid? LastRebuild { get; init; }

    /// <summary>The latest last.</summary>
    public SiloRelease[]? Releases { get; init; }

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

    public bool Has(KindName name) => Array.Exists(Kinds, kind => kind.Name == name);

    public KindHistory Of(KindName name) =>
        Array.Find(Kinds, kind => kind.Name == name) ?? new(name.GrainType, name.StateName, []);

    /// <summary>The history with another of one kind; this very object if that is the same.</summary>
    public ReleaseHistory With(KindHistory kind) =>
        Has(kind.Name) && kind.IsSameAs(Of(kind.Name))
            ? this
            : this with
            {
                Kinds =
                [
                    .. Kinds
                        .Where(other => other.Name != kind.Name)
                        .Append(kind)
                        .OrderBy(static one => one.GrainType, StringComparer.Ordinal)
                        .ThenBy(static one => one.StateName, StringComparer.Ordinal),
                ],
            };

    /// <summary>The history with other writers; this very object if they are the same.</summary>
    public ReleaseHistory WithWriters(IEnumerable<StateWriter> writers)
    {
        var all = writers.ToHashSet();
        return all.SetEquals(AllWriters) ? this : this with { Writers = [.. all] };
    }

    /// <summary>The history in which no earlier comparison of an index counts; this very object if there is none.</summary>
    public ReleaseHistory AfterRebuild() =>
        Selectors is null ? this : this with { LastRebuild = Platform.Current.NewGuid() };

    public SiloRelease? ReleaseOf(string silo) => Releases?.FirstOrDefault(one => one.Silos.Contains(silo));

    /// <summary>The history in which a silo runs a release; this very object if it does.</summary>
    public ReleaseHistory WithSilo(string silo, SiloRelease release)
    {
        var others = (Releases ?? [])
            .Where(one => one.Id != release.Id)
            .Select(one => one with { Silos = [.. one.Silos.Except([silo])] })
            .Where(static one => one.Silos is not []);
        var peers = Releases?.FirstOrDefault(one => one.Id == release.Id)?.Silos ?? [];
        return peers.Contains(silo)
            ? this
            : this with
            {
                Releases =
                [
                    .. others.TakeLast(MaxReleases),
                    release with
                    {
                        Silos = [.. peers.TakeLast(MaxSilos), silo],
                    },
                ],
            };
    }

    /// <summary>The history after the states of a backup have come into the cluster.</summary>
    public ReleaseHistory After(ReleaseHistory restored) =>
        restored.Kinds.Aggregate(WithWriters(AllWriters.Concat(restored.AllWriters)), static (history, kind) =>
            history.With(history.Of(kind.Name).After(kind))
        );
}
