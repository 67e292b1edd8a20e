using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Lets Orleans see a silo as dead only when that silo has stopped serving. An evicted silo is first declared dead by an
/// eviction flag in its row, which stops the renewal of its lease; its status becomes <c>Dead</c> once the lease is
/// surely over. So whatever Orleans frees on that status (directory entries, directory ranges, connections) is really
/// free, on any silo and at any later time. A silo that stops itself refuses calls before it updates its row.
/// </summary>
internal sealed partial class LeasedMembershipTable : ICancellableMembershipTable
{
    private static readonly TimeSpan BetweenReads = TimeSpan.FromMilliseconds(250);

    private readonly IMembershipTable _table;
    private readonly SiloLease _lease;
    private readonly DeathDeclarations _declarations;
    private readonly SiloAddress _self;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private volatile bool _hasJoined;

    /// <summary>Creates the table.</summary>
    /// <param name="table">Where the rows are.</param>
    /// <param name="lease">This silo's lease.</param>
    /// <param name="declarations">Silos that were declared dead.</param>
    /// <param name="self">This silo.</param>
    /// <param name="time">For waits.</param>
    /// <param name="logger">For declarations.</param>
    public LeasedMembershipTable(
        IMembershipTable table,
        SiloLease lease,
        DeathDeclarations declarations,
        SiloAddress self,
        TimeProvider time,
        ILogger<LeasedMembershipTable> logger
    )
    {
        _table = table;
        _lease = lease;
        _declarations = declarations;
        _self = self;
        _time = time;
        _logger = logger;
    }

    /// <summary>Asks the <see cref="EvictionGate"/> before an eviction flag, which the table below does not take for a vote.</summary>
    public Func<MembershipEntry, TableVersion, bool> Admits { get; init; } = static (_, _) => true;

    /// <inheritdoc/>
    public Task<bool> InsertRowAsync(
        MembershipEntry entry,
        TableVersion tableVersion,
        CancellationToken cancellationToken
    )
    {
        if (entry.SiloAddress.Equals(_self))
        {
            // Changes the entry itself, not a copy, because Orleans keeps this object.
            entry.FaultZone = LeaseRecord.Of(_lease.Length).Value;

            // Set before the insert is answered: if the answer is lost, Orleans finds the row and does not insert it
            // again.
            _hasJoined = true;
        }

        return _table.InsertRowAsync(entry, tableVersion, cancellationToken);
    }

    /// <inheritdoc/>
    public Task<bool> UpdateRowAsync(
        MembershipEntry entry,
        string etag,
        TableVersion tableVersion,
        CancellationToken cancellationToken
    )
    {
        var leaseRecord = new LeaseRecord(entry.FaultZone);
        if (entry.SiloAddress.Equals(_self))
        {
            // Other silos no longer ask a stopping silo for its grains when they recover a range, so the lease must end
            // first.
            if (entry.Status is SiloStatus.Stopping or SiloStatus.Dead)
            {
                _lease.End($"This silo is {entry.Status}.");
            }
        }
        else if (_hasJoined && !leaseRecord.IsDeclaredDead && !_lease.MaySuspect)
        {
            // Drops the vote. Orleans votes again after each further failed probe. The gate still sees it, to count
            // how long the silo has been suspected, and to log what else its eviction waits for.
            _ = Admits(entry, tableVersion);
            return Task.FromResult(false);
        }
        else if (leaseRecord.HasLease && entry.Status is SiloStatus.Dead)
        {
            if (!_hasJoined)
            {
                return EvictAsync(entry.SiloAddress, cancellationToken);
            }

            if (_declarations.Remaining(entry.SiloAddress) == TimeSpan.Zero)
            {
                return _table.UpdateRowAsync(entry, etag, tableVersion, cancellationToken);
            }

            return leaseRecord.IsDeclaredDead ? Task.FromResult(false) : DeclareAsync(entry, etag, cancellationToken);
        }
        else if (leaseRecord.IsDeclaredDead)
        {
            // Drops the vote: it adds nothing, and Orleans stops any silo that finds a row with enough votes whose
            // status is not Dead.
            return Task.FromResult(false);
        }

        return _table.UpdateRowAsync(entry, etag, tableVersion, cancellationToken);
    }

    /// <inheritdoc/>
    public Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) =>
        _table.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken);

    /// <inheritdoc/>
    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken) =>
        _table.DeleteMembershipTableEntriesAsync(clusterId, cancellationToken);

    /// <inheritdoc/>
    public Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken) =>
        _table.CleanupDefunctSiloEntriesAsync(beforeDate, cancellationToken);

    /// <inheritdoc/>
    public Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken) =>
        _table.ReadRowAsync(key, cancellationToken);

    /// <summary>
    /// Waits until a majority answers, the caller cancels or the silo stops. Orleans' directory reads the table while
    /// it collects the entries of a range. If that read fails it serves the range without them, and grains that are
    /// active get a second activation (docs/safety/voters.md#single-activation).
    /// </summary>
    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken)
    {
        for (var level = LogLevel.Warning; ; level = LogLevel.Debug)
        {
            try
            {
                var found = await _table.ReadAllAsync(cancellationToken).ConfigureAwait(false);
                return _hasJoined ? found : await EvictDeclaredAsync(found, cancellationToken).ConfigureAwait(false);
            }
            catch (TableUnavailableException failure) when (_hasJoined)
            {
                LogReadWaits(level, failure.Message);
            }

            await Task.Delay(BetweenReads, _time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken) =>
        _table.UpdateIAmAliveAsync(entry, cancellationToken);

    /// <inheritdoc/>
    public Task InitializeMembershipTable(bool tryInitTableVersion) =>
        _table.InitializeMembershipTable(tryInitTableVersion);

    /// <inheritdoc/>
    public Task DeleteMembershipTableEntries(string clusterId) =>
        DeleteMembershipTableEntriesAsync(clusterId, CancellationToken.None);

    /// <inheritdoc/>
    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) =>
        CleanupDefunctSiloEntriesAsync(beforeDate, CancellationToken.None);

    /// <inheritdoc/>
    public Task<MembershipTableData> ReadRow(SiloAddress key) => ReadRowAsync(key, CancellationToken.None);

    /// <inheritdoc/>
    public Task<MembershipTableData> ReadAll() => ReadAllAsync(CancellationToken.None);

    /// <inheritdoc/>
    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        InsertRowAsync(entry, tableVersion, CancellationToken.None);

    /// <inheritdoc/>
    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion, CancellationToken.None);

    /// <inheritdoc/>
    public Task UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry, CancellationToken.None);

    /// <summary>
    /// Marks the silo's row as declared dead, unless the row has changed since Orleans read it; other rows may have
    /// changed. Always returns false, since the status is not <c>Dead</c> yet. <see cref="LeaseKeeper"/> asks Orleans
    /// to write that status when the lease is over.
    /// </summary>
    private async Task<bool> DeclareAsync(MembershipEntry entry, string etag, CancellationToken cancellationToken)
    {
        bool isSettled;
        do
        {
            // Also checks this silo's own row: Orleans treats a silo that was declared dead as active, and would let it
            // evict the silos that evicted it.
            var found = await _table.ReadAllAsync(cancellationToken).ConfigureAwait(false);
            isSettled =
                found.TryGet(entry.SiloAddress) is not { } row
                || row.Item2 != etag
                || found.TryGet(_self) is not { } own
                || new LeaseRecord(own.Item1.FaultZone).IsDeclaredDead
                || !_lease.MaySuspect
                || !Admits(entry, found.Version)
                || await MarkAsync(found, row, cancellationToken).ConfigureAwait(false);
        } while (!isSettled);

        return false;
    }

    /// <summary>
    /// Before this silo joins, waits out and evicts the silos that were declared dead, such as the previous
    /// incarnations of voters that have just restarted. Orleans would treat them as active, and try to reach them for
    /// minutes.
    /// </summary>
    private async Task<MembershipTableData> EvictDeclaredAsync(
        MembershipTableData found,
        CancellationToken cancellationToken
    )
    {
        var declared = found
            .Members.Select(static member => member.Item1)
            .Where(static row => row.Status is not SiloStatus.Dead && new LeaseRecord(row.FaultZone).IsDeclaredDead)
            .ToList();
        foreach (var row in declared)
        {
            // Records all declarations before the first wait, so that the waits overlap.
            _declarations.Record(row.SiloAddress, new LeaseRecord(row.FaultZone));
            LogDeclared(row.SiloName, row.SiloAddress, _declarations.Remaining(row.SiloAddress));
        }

        foreach (var row in declared)
        {
            await EvictAsync(row.SiloAddress, cancellationToken).ConfigureAwait(false);
        }

        return declared.Count == 0 ? found : await _table.ReadAllAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Evicts a silo before this silo joins, usually its own previous incarnation. A restart does not prove that the
    /// previous incarnation has stopped, so the start waits until that incarnation's lease is over.
    /// </summary>
    private async Task<bool> EvictAsync(SiloAddress silo, CancellationToken cancellationToken)
    {
        while (true)
        {
            var found = await _table.ReadRowAsync(silo, cancellationToken).ConfigureAwait(false);
            if (found.TryGet(silo) is not { Item1.Status: not SiloStatus.Dead } row)
            {
                return false;
            }

            if (!new LeaseRecord(row.Item1.FaultZone).IsDeclaredDead)
            {
                await MarkAsync(found, row, cancellationToken).ConfigureAwait(false);
                continue;
            }

            _declarations.Record(silo, new LeaseRecord(row.Item1.FaultZone));
            var remaining = _declarations.Remaining(silo);
            if (remaining == Timeout.InfiniteTimeSpan)
            {
                // LeaseKeeper has just dropped the declaration, based on an older read. The wait starts again.
                continue;
            }

            if (remaining > TimeSpan.Zero)
            {
                await Task.Delay(remaining, _time, cancellationToken).ConfigureAwait(false);
                continue;
            }

            row.Item1.Status = SiloStatus.Dead;
            row.Item1.AddSuspector(_self, _time.GetUtcNow().UtcDateTime);
            if (
                await _table
                    .UpdateRowAsync(row.Item1, row.Item2, found.Version.Next(), cancellationToken)
                    .ConfigureAwait(false)
            )
            {
                return true;
            }
        }
    }

    private async Task<bool> MarkAsync(
        MembershipTableData found,
        Tuple<MembershipEntry, string> row,
        CancellationToken cancellationToken
    )
    {
        var (entry, etag) = row;
        var leaseRecord = new LeaseRecord(entry.FaultZone).DeclaredDead;

        // Clears the votes: Orleans stops a silo that finds enough votes in a row that is not Dead (see
        // UpdateRowAsync).
        entry.FaultZone = leaseRecord.Value;
        entry.SuspectTimes = [];
        if (!await _table.UpdateRowAsync(entry, etag, found.Version.Next(), cancellationToken).ConfigureAwait(false))
        {
            return false;
        }

        _declarations.Record(entry.SiloAddress, leaseRecord);
        LogDeclared(entry.SiloName, entry.SiloAddress, leaseRecord.Hold);
        return true;
    }

    [LoggerMessage(
        EventId = 1,
        Level = LogLevel.Information,
        Message = "Silo {Name} ({Silo}) was declared dead. Its grains can be activated elsewhere when its lease is surely "
            + "over, in {Hold}, or as soon as it has ended itself"
    )]
    private partial void LogDeclared(string name, SiloAddress silo, TimeSpan hold);

    [LoggerMessage(EventId = 2, Message = "A read of the membership table waits for a majority of voters. {Reason}")]
    private partial void LogReadWaits(LogLevel level, string reason);
}
