using System.Text;
using System.Text.RegularExpressions;
using Orleans.Raft.Hosting;
using Orleans.Storage;

namespace Orleans.Raft.Migration;

/// <summary>
/// A row of Orleans' ADO.NET provider, which has no grain type, and stores each key that it can as a number.
/// </summary>
/// <param name="Hash">The hash of the key.</param>
/// <param name="High">The first half of a GUID.</param>
/// <param name="Low">Its second half, or an integer.</param>
/// <param name="Text">A string key, or the extension of a number.</param>
/// <param name="StateName">The state's name.</param>
/// <param name="Head">The beginning of the payload.</param>
internal sealed partial record AdoNetRow(int Hash, long High, long Low, string? Text, string StateName, string Head)
{
    /// <summary>
    /// The state's class, with which Orleans' JSON of an object begins; empty if the payload names none.
    /// </summary>
    public string ClassName => NamedClass().Match(Head).Groups[1].Value;

    /// <summary>Whether the payload is the JSON of a single number, text or truth value.</summary>
    public bool IsScalar => Scalar().IsMatch(Head);

    /// <summary>
    /// The ids of a grain type that lead to this row, the likeliest first. Zeros can mean several kinds of key, between
    /// which the hash decides. That of Orleans 3 is the same for <c>a</c> and <c>0+a</c>.
    /// </summary>
    /// <param name="type">The grain type.</param>
    /// <param name="kind">The kind of its keys.</param>
    /// <param name="hasherOf">The hasher that the provider uses for a state; null to ignore the hash.</param>
    public IEnumerable<RaftStateId> IdsOf(GrainType type, KeyKind kind, Func<RaftStateId, IHasher>? hasherOf)
    {
        byte[] guid = [.. BitConverter.GetBytes(High), .. BitConverter.GetBytes(Low)];
        var extension = Text is null ? "" : $"+{Text}";
        var number = kind is KeyKind.String ? $"{Low:x}" : $"{Low:X}";
        (bool IsPossible, KeyKind Kind, byte[] Bytes, string Key)[] all =
        [
            ((High, Low) == (0, 0) && IsStoredAsText(type, Text), KeyKind.String, [], Text ?? ""),
            (High == 0, KeyKind.Integer, BitConverter.GetBytes(Low), number + extension),
            (true, KeyKind.Guid, guid, $"{new Guid(guid):N}{extension}"),
        ];
        return from one in all
            where one.IsPossible && (kind == one.Kind || kind is KeyKind.String or KeyKind.Unknown)
            let id = new RaftStateId(GrainId.Create(type, one.Key), StateName)
            where
                hasherOf is null
                || hasherOf(id).Hash([.. one.Bytes.Concat(Encoding.UTF8.GetBytes(Text ?? "")).Reverse()]) == Hash
            select id;
    }

    /// <summary>
    /// Whether the row's name stands for a generic class, of whose type arguments the provider drops the assemblies'
    /// versions. An event-sourced grain names its state after its class.
    /// </summary>
    public bool IsNamedAfter(Type grain) =>
        grain is { IsConstructedGenericType: true, FullName: { } name }
        && AssembliesAndBrackets().Replace(name, "") == AssembliesAndBrackets().Replace(StateName, "");

    private static bool IsStoredAsText(GrainType type, string? key)
    {
        if (string.IsNullOrWhiteSpace(key))
        {
            return false;
        }

        var grain = GrainId.Create(type, key);
        return !grain.TryGetGuidKey(out _, out _) && !grain.TryGetIntegerKey(out _, out _);
    }

    [GeneratedRegex("""^\{\s*(?:"\$id":\s*"\d+",\s*)?"\$type":\s*"([^"]+)["]""")]
    private static partial Regex NamedClass();

    [GeneratedRegex(@", [^\[\]]*|[\[\],]")]
    private static partial Regex AssembliesAndBrackets();

    [GeneratedRegex("""^(-?\d[\d.eE+-]*|true|false|"[^\p{C}]*")$""")]
    private static partial Regex Scalar();
}
