using System.Buffers.Text;
using System.Text;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Admin;

/// <summary>Names a state exactly, whatever bytes its key has. Its text is also the cursor of a listing.</summary>
/// <param name="Provider">The storage provider.</param>
/// <param name="Key">The state's <see cref="RecordKey"/>.</param>
internal sealed record StateId(string Provider, byte[] Key)
{
    public static StateId Parse(string text) =>
        TryParse(text) ?? throw new AdminException(400, "This is not the id of a state. Take it from a listing.");

    public static StateId? TryParse(string text) =>
        text.Split('.') is [var provider, var key] && Base64Url.IsValid(provider) && Base64Url.IsValid(key)
            ? new(Encoding.UTF8.GetString(Base64Url.DecodeFromChars(provider)), Base64Url.DecodeFromChars(key))
            : null;

    public override string ToString() =>
        $"{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(Provider))}.{Base64Url.EncodeToString(Key)}";
}

/// <summary>A state as the HTTP API lists it. One in a backup has neither a group nor an ETag.</summary>
internal sealed record StateView(string Id, string Provider, string Type, string Key, string Name)
{
    public string? Group { get; init; }

    public string? Etag { get; init; }

    public int Bytes { get; init; }

    /// <summary>The key as the program wrote it.</summary>
    public string? ProgramKey { get; private init; }

    public KeyKind KeyKind { get; private init; }

    /// <summary>The grain for people, with both forms of its key.</summary>
    public string Grain { get; private init; } = "";

    public static StateView Of(StateId id, GrainKeys keys)
    {
        RecordKey.TryParse(id.Key, out var grain, out var name);
        var type = $"{grain.Type}";
        var key = $"{grain.Key}";
        return new($"{id}", id.Provider, type, key, name)
        {
            ProgramKey = keys.ProgramKeyOf(type, key),
            KeyKind = keys.KindOf(type),
            Grain = keys.Describe(type, key),
        };
    }
}
