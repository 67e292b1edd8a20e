using System.Globalization;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Orleans' contracts ↔ the table's own values.</summary>
internal static class TableMapping
{
    public static SiloRow ToRow(MembershipEntry entry) =>
        new()
        {
            Silo = entry.SiloAddress.ToParsableString(),
            Status = (int)entry.Status,
            ProxyPort = entry.ProxyPort,
            SiloName = entry.SiloName ?? "",
            HostName = entry.HostName ?? "",
            RoleName = entry.RoleName ?? "",
            UpdateZone = entry.UpdateZone,
            FaultZone = entry.FaultZone,
            StartTime = Ticks(entry.StartTime),
            AliveTime = Ticks(entry.IAmAliveTime),
            Suspicions = [.. (entry.SuspectTimes ?? []).Select(ToSuspicion)],
        };

    /// <summary>
    /// The command that writes a row if the table's ETag, and for an update the row's ETag, is unchanged.
    /// </summary>
    public static TableCommand ToCommand(
        TableCommandKind kind,
        MembershipEntry entry,
        TableVersion table,
        string etag = ""
    ) =>
        new()
        {
            Kind = kind,
            Row = ToRow(entry),
            Version = table.Version,
            VersionETag = ETag(table.VersionEtag),
            RowETag = ETag(etag),
        };

    public static MembershipEntry ToEntry(SiloRow row) =>
        new()
        {
            SiloAddress = SiloAddress.FromParsableString(row.Silo),
            Status = (SiloStatus)row.Status,
            ProxyPort = row.ProxyPort,
            SiloName = row.SiloName,
            HostName = row.HostName,
            RoleName = row.RoleName.Length == 0 ? null : row.RoleName,
            UpdateZone = row.UpdateZone,
            FaultZone = row.FaultZone,
            StartTime = new DateTime(row.StartTime, DateTimeKind.Utc),
            IAmAliveTime = new DateTime(row.AliveTime, DateTimeKind.Utc),
            SuspectTimes = [.. row.Suspicions.Select(ToVote)],
        };

    public static MembershipTableData ToData(TableView view) =>
        new([.. view.Rows.Values.Select(ToMember)], ToVersion(view));

    public static MembershipTableData ToData(TableView view, SiloAddress silo) =>
        view.Rows.TryGetValue(silo.ToParsableString(), out var row)
            ? new MembershipTableData(ToMember(row), ToVersion(view))
            : new MembershipTableData(ToVersion(view));

    /// <summary>Whether every reader will understand the row: what one silo writes must not break the others.</summary>
    public static bool IsReadable(SiloRow row)
    {
        try
        {
            ToEntry(row);
            return true;
        }
        catch (Exception failure)
            when (failure is FormatException or ArgumentException or OverflowException or IndexOutOfRangeException)
        {
            return false;
        }
    }

    /// <summary>Parses an ETag. An ETag that this table did not issue becomes 0, which matches nothing.</summary>
    public static long ETag(string? etag) =>
        long.TryParse(etag, NumberStyles.None, CultureInfo.InvariantCulture, out var index) ? index : 0;

    /// <summary>Ticks of UTC. Like Orleans, treats a time of unspecified kind as UTC.</summary>
    public static long Ticks(DateTime time) =>
        time.Kind is DateTimeKind.Local ? time.ToUniversalTime().Ticks : time.Ticks;

    private static Suspicion ToSuspicion(Tuple<SiloAddress, DateTime> vote) =>
        new(vote.Item1.ToParsableString(), Ticks(vote.Item2));

    private static Tuple<SiloAddress, DateTime> ToVote(Suspicion suspicion) =>
        new(SiloAddress.FromParsableString(suspicion.Silo), new DateTime(suspicion.Time, DateTimeKind.Utc));

    private static Tuple<MembershipEntry, string> ToMember(SiloRow row) =>
        Tuple.Create(ToEntry(row), row.ETag.ToString(CultureInfo.InvariantCulture));

    private static TableVersion ToVersion(TableView view) =>
        new(view.Version, view.VersionETag.ToString(CultureInfo.InvariantCulture));
}
