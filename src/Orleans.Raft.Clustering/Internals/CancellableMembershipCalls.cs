using static Orleans.Raft.CancellableCalls;

namespace Orleans.Raft;

/// <summary>The methods that <see cref="IMembershipTable"/> has from Orleans 10.4 on.</summary>
internal interface ICancellableMembershipTable : IMembershipTable
{
    Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken);

    Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken);

    Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken);

    Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken);

    Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken);

    Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken);

    Task<bool> UpdateRowAsync(
        MembershipEntry entry,
        string etag,
        TableVersion tableVersion,
        CancellationToken cancellationToken
    );

    Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken);
}

/// <summary>The <see cref="CancellableCalls"/> of the membership table.</summary>
internal static class CancellableMembershipCalls
{
    public static Task InitializeMembershipTableAsync(
        this IMembershipTable table,
        bool tryInitTableVersion,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken)
        ?? CallAsync(() => table.InitializeMembershipTable(tryInitTableVersion), cancellationToken);

    public static Task DeleteMembershipTableEntriesAsync(
        this IMembershipTable table,
        string clusterId,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.DeleteMembershipTableEntriesAsync(clusterId, cancellationToken)
        ?? CallAsync(() => table.DeleteMembershipTableEntries(clusterId), cancellationToken);

    public static Task CleanupDefunctSiloEntriesAsync(
        this IMembershipTable table,
        DateTimeOffset beforeDate,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.CleanupDefunctSiloEntriesAsync(beforeDate, cancellationToken)
        ?? CallAsync(() => table.CleanupDefunctSiloEntries(beforeDate), cancellationToken);

    public static Task<MembershipTableData> ReadRowAsync(
        this IMembershipTable table,
        SiloAddress key,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.ReadRowAsync(key, cancellationToken)
        ?? CallAsync(() => table.ReadRow(key), cancellationToken);

    public static Task<MembershipTableData> ReadAllAsync(
        this IMembershipTable table,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.ReadAllAsync(cancellationToken)
        ?? CallAsync(() => table.ReadAll(), cancellationToken);

    public static Task<bool> InsertRowAsync(
        this IMembershipTable table,
        MembershipEntry entry,
        TableVersion version,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.InsertRowAsync(entry, version, cancellationToken)
        ?? CallAsync(() => table.InsertRow(entry, version), cancellationToken);

    public static Task<bool> UpdateRowAsync(
        this IMembershipTable table,
        MembershipEntry entry,
        string etag,
        TableVersion version,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.UpdateRowAsync(entry, etag, version, cancellationToken)
        ?? CallAsync(() => table.UpdateRow(entry, etag, version), cancellationToken);

    public static Task UpdateIAmAliveAsync(
        this IMembershipTable table,
        MembershipEntry entry,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.UpdateIAmAliveAsync(entry, cancellationToken)
        ?? CallAsync(() => table.UpdateIAmAlive(entry), cancellationToken);
}
