namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Undoes what text does to the id of a grain whose type has a slash: <see cref="GrainId.Parse(string)"/> cuts at the
/// first one, so that a record made from the text of <c>office/note/7</c> belongs to grain <c>note/7</c> of a type
/// <c>office</c>. The cluster's grain types show where the cut belongs.
/// </summary>
internal sealed class GrainIdTexts(IClusterManifestProvider? manifests)
{
    /// <summary>The id that was meant; the same where its type is one of the cluster's, or no other cut gives one.</summary>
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

    // The type of a generic grain has its arguments behind the name that the manifest knows.
    private bool IsKnown(string type)
    {
        var exact = GrainType.Create(type);
        var generic = type.IndexOf('[') is var arguments and > 0 ? GrainType.Create(type[..arguments]) : exact;
        return manifests!.Current.AllGrainManifests.Any(manifest =>
            manifest.Grains.ContainsKey(exact) || manifest.Grains.ContainsKey(generic)
        );
    }
}
