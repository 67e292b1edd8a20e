using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>
/// The switch that stops all expiry in the cluster (docs/safety/expiry.md#expiry-pause). It is stored in the
/// catalog, beside the status of the last restore, which pauses expiry by its mere presence.
/// </summary>
internal sealed class ExpiryPause(IFeatureHost raft, ClusterMetadataStore metadataStore, ExpiryPeers peers)
{
    // A silo that was down during a restore or a pause starts with an older catalog. One that runs is told.
    private volatile bool _isCurrent;

    /// <summary>Why expiry is paused, as far as this silo knows; null if it is not.</summary>
    public string? Reason => raft.IsOpen ? metadataStore.Known.WhyExpiryPaused() : null;

    /// <summary>Whether the pause is from <see cref="PauseAsync"/>, and not only from a restore.</summary>
    public bool IsRequested => raft.IsOpen && metadataStore.Known.ExpiryPause is not null;

    /// <summary>Whether states may be deleted now.</summary>
    /// <exception cref="RaftException">The catalog could not be read.</exception>
    public async ValueTask<bool> AllowsDeletionAsync(CancellationToken cancellationToken)
    {
        if (!_isCurrent && raft.IsOpen)
        {
            await metadataStore.ReadAsync(cancellationToken);
            _isCurrent = true;
        }

        return _isCurrent && Reason is null;
    }

    /// <summary>Why expiry is paused, as decided by now; null if it is not.</summary>
    public async Task<string?> ReadAsync(CancellationToken cancellationToken) =>
        (await metadataStore.ReadAsync(cancellationToken)).WhyExpiryPaused();

    /// <summary>Pauses expiry, and returns when all running silos know.</summary>
    /// <param name="reason">Completes the sentence "Expiry is paused, because".</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task PauseAsync(string reason, CancellationToken cancellationToken)
    {
        await metadataStore.ChangeAsync(
            metadata => metadata with { ExpiryPause = metadata.ExpiryPause ?? reason },
            cancellationToken
        );
        await FollowAsync("paused", cancellationToken);
    }

    /// <summary>Resumes expiry, and returns when all running silos know.</summary>
    public async Task ResumeAsync(CancellationToken cancellationToken)
    {
        // Only this restore is acknowledged, and not one that begins meanwhile.
        var restore = (await metadataStore.ReadAsync(cancellationToken)).Restore;
        metadataStore.RequireOpen();
        await metadataStore.ChangeAsync(
            metadata => metadata with { ExpiryPause = null, ExpiryResumedAfter = restore?.Run },
            cancellationToken
        );
        await FollowAsync("resumed", cancellationToken);
    }

    private async Task FollowAsync(string change, CancellationToken cancellationToken)
    {
        try
        {
            await peers.FollowAsync().WaitAsync(cancellationToken);
        }
        catch (RaftUnavailableException exception)
        {
            throw new OutcomeUnknownException(
                $"Expiry is {change}, but not all silos are known to follow that. {exception.Message} Try again.",
                exception
            );
        }
    }
}
