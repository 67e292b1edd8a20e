using System.Globalization;

namespace Orleans.Raft.Storage.Moves;

/// <summary>The ways in which a storage gives different ids the same row.</summary>
/// <param name="DropsType">Its rows have no grain type, as in ADO.NET.</param>
/// <param name="ParsesNumbers">It stores hexadecimal digits as a number, without case or leading zeros, as ADO.NET does.</param>
/// <param name="ReplacesSigns">It stores some characters as an underscore, as Azure Table Storage does.</param>
internal readonly record struct KeyFolding(bool DropsType, bool ParsesNumbers, bool ReplacesSigns)
{
    public static KeyFolding All => new(true, true, true);

    /// <summary>A text that is equal for the states that share a row.</summary>
    public string RowOf(RaftStateId id)
    {
        var key = $"{id.GrainId.Key}";
        var row =
            $"{(DropsType ? "" : $"{id.GrainId.Type}")}\0{(ParsesNumbers ? AsNumber(key) ?? key : key)}\0{id.StateName}";
        return ReplacesSigns ? string.Join('_', row.Split('/', '\\', '#', '?')) : row;
    }

    /// <summary>Whether a string key that was read from the storage may have been another one.</summary>
    public bool Blurs(string key) =>
        (ParsesNumbers && AsNumber(key) is not null) || (ReplacesSigns && key.Contains('_', StringComparison.Ordinal));

    private static string? AsNumber(string key)
    {
        var head = key.Split('+')[0];
        return long.TryParse(head, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number)
                ? $"{number:X}{key[head.Length..]}"
            : Guid.TryParseExact(head, "N", out var guid) ? $"{guid:N}{key[head.Length..]}"
            : null;
    }
}
