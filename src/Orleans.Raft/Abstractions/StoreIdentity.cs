using System.Globalization;

namespace Orleans.Raft;

/// <summary>
/// One incarnation of a store: its directory's id and the number of its opening. Messages carry it, so a message for an
/// earlier incarnation, or for another directory under the same name, is never accepted (docs/safety/history.md#openings,
/// #incarnations).
/// </summary>
/// <param name="StoreId">Random, made once when the directory was made.</param>
/// <param name="OpenCounter">Raised and synced at every opening; from 1.</param>
internal readonly record struct StoreIdentity(Guid StoreId, long OpenCounter)
{
    /// <summary>True for a default value, which names no incarnation.</summary>
    public bool IsDefault => OpenCounter == 0;

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{StoreId:N}#{OpenCounter}");
}
