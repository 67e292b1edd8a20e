using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>Serves operators.</summary>
internal sealed class ExpiryManagement(
    Deferred<IEnumerable<StateExpiry>> providers,
    PerProvider<IIndexReader> readers,
    ExpiryPause pause,
    ClusterClock clock
) : IRaftExpiryManagement, IHealthFindings
{
    private const string ByOperator = "an operator has paused it";

    private IEnumerable<StateExpiry> Providers =>
        providers.Value.OrderBy(static one => one.Provider, StringComparer.Ordinal);

    /// <inheritdoc/>
    public bool IsFromCatalog => true;

    /// <summary>Reports a pause, unless a restore has caused it and nothing expires anyway.</summary>
    public IEnumerable<Finding> Find() =>
        pause.Reason is { } reason && (pause.IsRequested || Providers.Any(static one => one.All is not []))
            ? [Finding.Degraded($"Expiry is paused, because {reason}.", Remedies.ExpiryPaused())]
            : [];

    /// <inheritdoc/>
    public async Task<RaftExpiryStatus> GetStatusAsync(TimeSpan within, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(within, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(within, IndexLimits.MaxLifetime);
        var reason = await pause.ReadAsync(cancellationToken);

        // The later bound never counts fewer states than would be deleted.
        var now = await clock.StampAsync(cancellationToken);
        if (now == ClusterClock.Unknown)
        {
            throw new RaftUnavailableException("Too few silos answer to tell the cluster's time. Try again.");
        }

        var counts = Providers.SelectMany(provider =>
            provider.All.Select(expiry => CountAsync(provider.Provider, expiry, now, within, cancellationToken))
        );
        return new RaftExpiryStatus
        {
            PauseReason = reason,
            Time = now,
            Expiries = await Task.WhenAll(counts),
        };
    }

    /// <inheritdoc/>
    public Task PauseAsync(CancellationToken cancellationToken) => pause.PauseAsync(ByOperator, cancellationToken);

    /// <inheritdoc/>
    public Task ResumeAsync(CancellationToken cancellationToken) => pause.ResumeAsync(cancellationToken);

    private async Task<RaftExpiryCount> CountAsync(
        string provider,
        LocalIndex expiry,
        DateTimeOffset now,
        TimeSpan within,
        CancellationToken cancellationToken
    )
    {
        var count = new RaftExpiryCount
        {
            Provider = provider,
            GrainType = expiry.Declared.GrainType,
            StateName = expiry.Declared.StateName,
            ExpireAfter = expiry.Declared.Lifetime!.Value,
        };
        var first = IndexKeyAfter(TimeSpan.Zero);
        var second = IndexKeyAfter(within);
        var reader = readers.Get(provider);
        try
        {
            var overdue = await CountAsync(IndexKeyRange.All with { To = first });
            var upcoming = await CountAsync(new IndexKeyRange(first, second));
            var later = await CountAsync(IndexKeyRange.All with { From = second });
            var failed = await reader.CountFailedAsync(expiry, cancellationToken);
            return count with
            {
                Overdue = overdue,
                Upcoming = upcoming,
                Total = overdue + upcoming + later,
                Failed = failed,
            };
        }
        catch (RaftException exception)
        {
            return count with { Problem = exception.Message };
        }

        byte[] IndexKeyAfter(TimeSpan span) => IndexKey.OfInstant(ClockBounds.Add(now, span - count.ExpireAfter));

        // A state on which the selector fails does not expire.
        ValueTask<long> CountAsync(IndexKeyRange indexKeys) =>
            reader.CountAsync(
                new IndexQuery(expiry.Declared.Name, expiry.Declared.Version, indexKeys, SkipsFailed: true),
                cancellationToken
            );
    }
}
