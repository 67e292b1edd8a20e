using System.Diagnostics;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Orleans' membership table, kept in the clustering group.</summary>
/// <param name="node">Knows the voters.</param>
/// <param name="ownSilo">Address of this silo.</param>
/// <param name="membership">Orleans' own options; a stopping silo without a majority turns gossip off in them.</param>
/// <param name="logger">Logs what the silo waits for.</param>
internal sealed partial class RaftMembershipTable(
    ClusteringNode node,
    string ownSilo,
    ClusterMembershipOptions membership,
    ILogger<RaftMembershipTable> logger
) : ICancellableMembershipTable
{
    private static readonly TimeSpan AloneAfter = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan StillAloneAfter = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan StartsKnownAfter = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan BetweenReads = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan BetweenLooks = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan HintAfter = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan BetweenLogs = TimeSpan.FromSeconds(10);

    private readonly bool _gossips = membership.UseLivenessGossip;
    private volatile TableView? _last;
    private volatile bool _isAlone;
    private volatile bool _hasLooked;
    private volatile bool _isActive;

    /// <summary>Tells a stop of the host from a timeout of its start.</summary>
    public IHostApplicationLifetime? Lifetime { get; init; }

    /// <inheritdoc cref="EvictionGate.Admits"/>
    public Func<MembershipEntry, TableVersion, bool> Admits { get; init; } = static (_, _) => true;

    /// <summary>
    /// Waits until the group exists and answers, without a time limit: the first start of a cluster waits for all
    /// voters, later starts for a majority (docs/safety/voters.md#concurrent-start). Logs now and then which
    /// voters are missing.
    /// </summary>
    /// <exception cref="OrleansConfigurationException">The group does not exist yet, and most of the voters are
    /// configured with another list of voters; or the own voter's directory has another cluster id.</exception>
    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken)
    {
        var hasWaited = false;
        var hasHinted = false;
        var since = node.Time.GetTimestamp();
        while (true)
        {
            using var round = new CancellationTokenSource(BetweenLogs, node.Time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(round.Token, cancellationToken);
            try
            {
                var reading = ReadKnowingStartsAsync(either.Token);
                while (
                    !await reading
                        .CompletesWithinAsync(BetweenLooks, node.Time, CancellationToken.None)
                        .ConfigureAwait(false)
                )
                {
                    if (!hasHinted && node.Time.GetElapsedTime(since) >= HintAfter && node.WaitsOnOneMachine)
                    {
                        hasHinted = true;
                        LogWaiting(LogLevel.Warning, node.DescribeWaiting());
                    }

                    if (node.FindMisconfiguration(hasWaited) is not null)
                    {
                        await round.CancelAsync().ConfigureAwait(false);
                    }
                }

                await reading.ConfigureAwait(false);
                return;
            }
            catch (TableUnavailableException)
                when (!cancellationToken.IsCancellationRequested && node.FindMisconfiguration(hasWaited) is { } reason)
            {
                throw new OrleansConfigurationException(reason);
            }
            catch (TableUnavailableException) when (cancellationToken.IsCancellationRequested)
            {
                throw InterruptedStart.Create(
                    $"The start was ended while it waited for the clustering group. {node.DescribeWaiting()}",
                    Lifetime,
                    cancellationToken
                );
            }
            catch (TableUnavailableException)
            {
                var isLong = node.Time.GetElapsedTime(since) >= StartLogPolicy.Limit;
                LogWaiting(isLong ? LogLevel.Warning : LogLevel.Information, node.DescribeWaiting());
                hasWaited = true;
            }
        }
    }

    /// <summary>
    /// A voter that has just started declares the rows of its earlier runs dead. The first read waits up to
    /// <see cref="StartsKnownAfter"/> for that, so that the starting silo does not try to reach silos that are gone.
    /// The wait begins with the first answer: before that there was no leader to accept the voter's entry.
    /// </summary>
    private async Task ReadKnowingStartsAsync(CancellationToken cancellationToken)
    {
        Deadline? deadline = null;
        do
        {
            _last = await node.Client.ReadAsync(isLinearizable: true, cancellationToken).ConfigureAwait(false);
            node.Learn(_last);
            deadline ??= Deadline.After(StartsKnownAfter, node.Time);
        } while (
            !node.KnowsAllStarts(_last)
            && await deadline.Value.TryPauseAsync(BetweenReads, CancellationToken.None).ConfigureAwait(false)
        );
    }

    /// <inheritdoc/>
    public async Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken)
    {
        if (clusterId != node.ClusterId)
        {
            throw new ArgumentException(
                $"The table belongs to cluster '{node.ClusterId}', not to '{clusterId}'.",
                nameof(clusterId)
            );
        }

        await ChangeAsync(new TableCommand { Kind = TableCommandKind.DeleteAll }, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken) =>
        ChangeAsync(
            new TableCommand { Kind = TableCommandKind.Cleanup, Before = beforeDate.UtcTicks },
            cancellationToken
        );

    /// <inheritdoc/>
    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken) =>
        TableMapping.ToData(await ReadAsync(cancellationToken).ConfigureAwait(false), key);

    /// <inheritdoc/>
    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken) =>
        TableMapping.ToData(await ReadAsync(cancellationToken).ConfigureAwait(false));

    /// <inheritdoc/>
    public Task<bool> InsertRowAsync(
        MembershipEntry entry,
        TableVersion tableVersion,
        CancellationToken cancellationToken
    )
    {
        // Other silos evict a silo that has been joining for longer than MaxJoinAttemptTime. Orleans takes StartTime
        // before the wait for the voters, which has no limit, so StartTime is reset here. The caller's entry itself is
        // changed, since Orleans in this silo judges by that entry, too.
        if (entry.Status is SiloStatus.Created or SiloStatus.Joining && entry.SiloAddress.ToParsableString() == ownSilo)
        {
            entry.StartTime = node.Time.GetUtcNow().UtcDateTime;
            if (Debugger.IsAttached)
            {
                entry.UpdateZone = EvictionGate.Debugged;
            }
        }

        return ChangeAsync(TableMapping.ToCommand(TableCommandKind.Insert, entry, tableVersion), cancellationToken);
    }

    /// <inheritdoc/>
    public Task<bool> UpdateRowAsync(
        MembershipEntry entry,
        string etag,
        TableVersion tableVersion,
        CancellationToken cancellationToken
    ) =>
        Admits(entry, tableVersion)
            ? ChangeAsync(TableMapping.ToCommand(TableCommandKind.Update, entry, tableVersion, etag), cancellationToken)
            : Task.FromResult(false);

    /// <inheritdoc/>
    public async Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        var report = new AliveReport(entry.SiloAddress.ToParsableString(), TableMapping.Ticks(entry.IAmAliveTime));
        var command = new TableCommand { Kind = TableCommandKind.Alive, Alive = [report] };
        await SubmitAsync(command, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Orleans 10.3 calls this, and would wait for the voters even if the start is cancelled.</summary>
    public Task InitializeMembershipTable(bool tryInitTableVersion) =>
        InitializeMembershipTableAsync(tryInitTableVersion, node.Starting);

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

    private async Task<TableView> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            var writer = IsAboutToWrite ? ownSilo : "";
            var view = await node.RunAsync(
                    token => node.Client.ReadAsync(isLinearizable: true, token, writer),
                    TimeWhenStopping,
                    cancellationToken
                )
                .ConfigureAwait(false);
            node.Learn(view);
            if (_isAlone && _last is { } alone && alone.Version > view.Version)
            {
                // Skips the versions that this silo used locally while it was alone: its next write must not reuse one.
                view = view with { Version = alone.Version };
            }

            _last = view;
            _hasLooked = true;
            return view;
        }
        catch (TableUnavailableException failure) when (node.IsStopping && _last is not null)
        {
            BecomeAlone(failure.Message);

            // Takes the local voter's table if it is newer than the last read. Orleans may have learned a newer version
            // by gossip; it would ignore an older version, and go on activating grains.
            if (node.Voter?.Table is { } own && own.Version > _last.Version)
            {
                _last = own;
            }

            return _last;
        }
    }

    private async Task<bool> ChangeAsync(TableCommand command, CancellationToken cancellationToken)
    {
        try
        {
            var isDone = await SubmitAsync(command, cancellationToken).ConfigureAwait(false) is TableResult.Done;
            if (isDone && command.Row?.Silo == ownSilo)
            {
                _isActive = command.Row.Status == (int)SiloStatus.Active;
                membership.UseLivenessGossip = _gossips;
            }

            return isDone;
        }
        catch (TableUnavailableException failure) when (node.IsStopping && IsOwnEnd(command))
        {
            BecomeAlone(failure.Message);
            return AcceptAlone(command);
        }
    }

    private Task<TableResult> SubmitAsync(TableCommand command, CancellationToken cancellationToken) =>
        node.RunAsync(token => node.Client.ChangeAsync(command, token), TimeWhenStopping, cancellationToken);

    // Orleans reads the table before each write of the silo's own row, and writes that row while the silo starts or
    // stops. No write follows Orleans' first read. A silo that was alone has no time to wait for a turn.
    private bool IsAboutToWrite => _hasLooked && !_isAlone && (!_isActive || node.IsStopping);

    // Records the silo's end locally only. To the other silos it will have crashed, which they detect by probing
    // (docs/safety/voters.md#last-silo). Gossip must not spread this change: Orleans assumes that a version means
    // the same rows everywhere, and the real table will use this version for other rows.
    // The other silos count as leaving too. Otherwise the grain directory would wait to hand its entries to silos that
    // can't learn of this version.
    private bool AcceptAlone(TableCommand command)
    {
        membership.UseLivenessGossip = false;
        if (_last is { } last)
        {
            var row = command.Row! with
            {
                ETag = last.Rows.TryGetValue(command.Row.Silo, out var present) ? present.ETag : 0,
            };
            var leaving =
                from other in last.Rows.Values
                where other.Status == (int)SiloStatus.Active
                select KeyValuePair.Create(other.Silo, other with { Status = (int)SiloStatus.ShuttingDown });
            _last = last with { Version = command.Version, Rows = last.Rows.SetItems(leaving).SetItem(row.Silo, row) };
        }

        return true;
    }

    private bool IsOwnEnd(TableCommand command) =>
        command.Row is { } row && row.Silo == ownSilo && ((SiloStatus)row.Status).IsTerminating();

    private void BecomeAlone(string reason)
    {
        if (!_isAlone)
        {
            _isAlone = true;
            LogAlone(reason);
        }
    }

    // A silo that got no answer keeps asking: the voters may only have been electing, and its row has to be marked
    // dead. Each attempt gets the short limit until the local voter knows a leader again, then the normal limit.
    private TimeSpan TimeWhenStopping =>
        _isAlone && node.Voter is not { HasLeader: true } ? StillAloneAfter : AloneAfter;

    [LoggerMessage(Message = "Membership table waits for the clustering group. {Waiting}")]
    private partial void LogWaiting(LogLevel level, string waiting);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Membership table: this silo is stopping and no majority of voters answers, so its end is recorded "
            + "here only. {Reason}"
    )]
    private partial void LogAlone(string reason);
}
