namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Repairs a grain id that was parsed from text although its type contains a slash. <see cref="GrainId.Parse(string)"/>
/// splits at the first slash, so <c>office/note/7</c> becomes key <c>note/7</c> of type <c>office</c>. The cluster's
/// grain types show where the split belongs.
/// </summary>
internal sealed class GrainIdParseRepair(IClusterManifestProvider? manifests)
{
    /// <summary>
    /// The intended id; unchanged if the cluster knows its type, or if no other split gives a known type.
    /// </summary>
    /// <exception cref="RaftException">More than one cut gives a type of the cluster.</exception>
    public GrainId Restore(GrainId grain)
    {
        if (manifests is null || IsKnown(grain.Type.ToString()!) || !grain.Key.ToString()!.Contains('/'))
        {
            return grain;
        }

        var text = grain.ToString();
        var cuts = Enumerable
            .Range(grain.Type.ToString()!.Length + 1, grain.Key.ToString()!.Length)
            .Where(at => text[at] == '/' && IsKnown(text[..at]))
            .ToArray();
        return cuts switch
        {
            [] => grain,
            [var at] => GrainId.Create(GrainType.Create(text[..at]), IdSpan.Create(text[(at + 1)..])),
            _ => throw new RaftException(
                $"The text '{text}' may mean a grain of type {string.Join(" or ", cuts.Select(at => text[..at]))}. Make the "
                    + $"record with {nameof(GrainId)}.{nameof(GrainId.Create)}(type, key)."
            ),
        };
    }

    // The manifest lists a generic grain type without the type arguments that follow its name.
    private bool IsKnown(string type)
    {
        var exact = GrainType.Create(type);
        var arguments = type.IndexOf('[');
        var generic = arguments > 0 ? GrainType.Create(type[..arguments]) : exact;
        return manifests!.Current.AllGrainManifests.Any(manifest =>
            manifest.Grains.ContainsKey(exact) || manifest.Grains.ContainsKey(generic)
        );
    }
}
