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
    private static readonly OrleansDefaultHasher Hasher = new();

    /// <summary>
    /// The state's class, with which Orleans' JSON of an object begins; empty if the payload names none.
    /// </summary>
    public string ClassName => NamedClass().Match(Head).Groups[1].Value;

    /// <summary>Whether the payload is the JSON of a single number, text or truth value.</summary>
    public bool IsScalar => Scalar().IsMatch(Head);

    /// <summary>
    /// The keys that lead to this row. Zeros can mean several kinds, between which the hash decides. With a custom
    /// hasher all remain, and the provider finds no state under the wrong ones.
    /// </summary>
    public IEnumerable<(KeyKind Kind, string Number, string Suffix)> ReadKeys()
    {
        byte[] guid = [.. BitConverter.GetBytes(High), .. BitConverter.GetBytes(Low)];
        var extension = Text is null ? "" : $"+{Text}";
        (bool IsPossible, byte[] Bytes, (KeyKind, string, string) Key)[] all =
        [
            ((High, Low) == (0, 0) && Text is { Length: > 0 }, [], (KeyKind.String, "", Text ?? "")),
            (High == 0, BitConverter.GetBytes(Low), (KeyKind.Integer, $"{Low:x}", extension)),
            (true, guid, (KeyKind.Guid, $"{new Guid(guid):N}", extension)),
        ];
        var possible = Array.FindAll(all, static one => one.IsPossible);
        var hashed = Array.FindAll(possible, one =>
            Hasher.Hash([.. one.Bytes.Concat(Encoding.UTF8.GetBytes(Text ?? "")).Reverse()]) == Hash
        );
        return (hashed is [] ? possible : hashed).Select(static one => one.Key);
    }

    [GeneratedRegex("""^\{\s*(?:"\$id":\s*"\d+",\s*)?"\$type":\s*"([^"]+)["]""")]
    private static partial Regex NamedClass();

    [GeneratedRegex("""^(-?\d[\d.eE+-]*|true|false|"[^\p{C}]*")$""")]
    private static partial Regex Scalar();
}
