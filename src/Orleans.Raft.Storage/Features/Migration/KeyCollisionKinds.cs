using System.Globalization;
using System.IO.Hashing;
using System.Text;

namespace Orleans.Raft.Storage.Migration;

/// <summary>The ways in which a storage gives different ids the same row.</summary>
/// <param name="DropsType">Its rows have no grain type, as in ADO.NET.</param>
/// <param name="ParsesNumbers">It stores hexadecimal digits as a number, without case or leading zeros, as ADO.NET does.</param>
/// <param name="ReplacesSigns">It stores some characters as an underscore, as Azure Table Storage does.</param>
/// <param name="ReplacesBackslashes">It stores a backslash as a slash, as Azure Blob Storage does.</param>
/// <param name="DropsZero">It stores <c>0+a</c> as <c>a</c>, as ADO.NET does with the hashes of Orleans 3.</param>
/// <param name="IgnoresCase">It does not tell capital letters from small ones.</param>
internal readonly record struct KeyCollisionKinds(
    bool DropsType,
    bool ParsesNumbers,
    bool ReplacesSigns,
    bool ReplacesBackslashes = false,
    bool DropsZero = false,
    bool IgnoresCase = false
)
{
    public static KeyCollisionKinds All => new(true, true, true, true, true, true);

    public static string WithoutSigns(string text) => string.Join('_', text.Split('/', '\\', '#', '?'));

    /// <summary>A text that is equal for the states that share a row.</summary>
    public string RowOf(RaftStateId id)
    {
        var key = $"{id.GrainId.Key}";
        if (ParsesNumbers)
        {
            key = AsNumber(key) ?? key;
        }

        if (DropsZero && key is ['0', '+', _, ..] && AsNumber(key[2..]) is null)
        {
            key = key[2..];
        }

        var row = $"{(DropsType ? "" : $"{id.GrainId.Type}")}\0{key}\0{id.StateName}";
        if (IgnoresCase)
        {
            row = row.ToUpperInvariant();
        }

        if (ReplacesSigns)
        {
            return WithoutSigns(row);
        }

        return ReplacesBackslashes ? row.Replace('\\', '/') : row;
    }

    public UInt128 HashOf(RaftStateId id) => XxHash128.HashToUInt128(Encoding.UTF8.GetBytes(RowOf(id)));

    /// <summary>Whether a key that was read from the storage may have been another one.</summary>
    /// <param name="key">The key.</param>
    /// <param name="isNumber">Whether it is an integer or a GUID, of which only the extension can change.</param>
    public bool Blurs(string key, bool isNumber) =>
        (ParsesNumbers && !isNumber && AsNumber(key) is not null)
        || (ReplacesSigns && key.Contains('_', StringComparison.Ordinal))
        || (ReplacesBackslashes && key.Contains('/', StringComparison.Ordinal));

    private static string? AsNumber(string key)
    {
        var head = key.Split('+')[0];
        if (Guid.TryParseExact(head, "N", out var guid))
        {
            return $"{guid:N}{key[head.Length..]}";
        }

        return long.TryParse(head, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number)
            ? $"{number:X}{key[head.Length..]}"
            : null;
    }
}
