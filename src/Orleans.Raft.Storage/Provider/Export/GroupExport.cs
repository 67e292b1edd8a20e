using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Pages of one group as of one index: of a view that stays open on the replica that gave the first one.
/// </summary>
internal sealed class GroupExport(IReplicaReads group, int pageBytes) : IAsyncDisposable
{
    private ReplicaId _replica;
    private Guid _view;
    private ReadOnlyMemory<byte> _next;
    private bool _isOpen;

    /// <summary>The next page.</summary>
    /// <exception cref="RaftException">The view is gone, with its replica, or because it was not read for a while. The
    /// export must be begun anew.</exception>
    public async Task<ExportPage> NextAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();

        // Only the first page names the view, so its read goes on when the caller stops waiting.
        var reading = group.ReadOnAsync(
            GrainQuery.Export(_view, _next, pageBytes).Encode(),
            _replica,
            _isOpen ? cancellationToken : CancellationToken.None
        );
        ReplicaAnswer answer;
        try
        {
            answer = await (_isOpen ? reading : reading.WaitAsync(cancellationToken));
        }
        catch (OperationCanceledException) when (!_isOpen)
        {
            CloseWhenReadAsync(reading).Ignore();
            throw;
        }
        catch (RaftException exception) when (_isOpen)
        {
            _isOpen = false;
            throw new RaftException(
                $"{group.Id}: replica {_replica} can't go on with the export that it began: it has stopped, or the export "
                    + $"was not read for {OpenViews.IdleLimit}. "
                    + "Begin the export anew; what it gave so far is of another index.",
                exception
            );
        }

        var page = ExportPage.Decode(group.Id, answer.Answer);
        (_replica, _view, _next, _isOpen) = (answer.By, page.View, page.Next, true);
        return page;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_isOpen)
        {
            try
            {
                await CloseAsync(_view, _replica);
            }
            catch (RaftException)
            {
                // All pages were read, or the export was given up; a view that can't be closed now closes itself.
            }
        }
    }

    private async Task CloseWhenReadAsync(Task<ReplicaAnswer> firstPage)
    {
        var answer = await firstPage;
        await CloseAsync(ExportPage.Decode(group.Id, answer.Answer).View, answer.By);
    }

    private Task<ReplicaAnswer> CloseAsync(Guid view, ReplicaId replica) =>
        group.ReadOnAsync(GrainQuery.Export(view, default, 0).Encode(), replica, CancellationToken.None);
}
