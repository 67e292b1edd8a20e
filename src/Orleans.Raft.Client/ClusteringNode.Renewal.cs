using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Storage.Clustering;

/// <content>
/// Replaces a voter whose directory is damaged (docs/safety/damage.md#renewal). To the other voters that is a
/// restart with a new disk. The silo keeps running, and uses the table through them meanwhile.
/// </content>
internal sealed partial class ClusteringNode
{
    /// <summary>Why the process has no voter although it should; null if it has one, or needs none.</summary>
    public string? Vacancy { get; private set; }

    private void StartVoter(ILocalVoter voter)
    {
        voter.Start();
        _ = FollowAsync(voter, () => _voter == voter);
        _ = RenewWhenDueAsync(voter);
    }

    private async Task RenewWhenDueAsync(ILocalVoter voter)
    {
        try
        {
            var successor = await voter.Successor.WaitAsync(_stopping.Token).ConfigureAwait(false);
            while (!await TryReplaceAsync(successor).ConfigureAwait(false))
            {
                await Task.Delay(BetweenRenewals, Time, _stopping.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (IsStopping)
        {
            // The node stops, and its next start finds the damage again.
        }
    }

    private async Task<bool> TryReplaceAsync(VoterOpener successor)
    {
        await _changing.WaitAsync(_stopping.Token).ConfigureAwait(false);
        try
        {
            _stopping.Token.ThrowIfCancellationRequested();
            if (_voter is { } damaged)
            {
                Vacancy = "it is replacing its damaged folder clustering";
                await CloseDamagedAsync(damaged).ConfigureAwait(false);
            }

            await OpenVoterAsync(successor, _stopping.Token).ConfigureAwait(false);
            Links.Reconnect();
            StartVoter(_voter!);
            Vacancy = null;
            return true;
        }
        catch (Exception failure) when (!(IsStopping && failure is OperationCanceledException))
        {
            var vacancy = $"its damaged folder clustering is not replaced yet: {failure.Message}";
            if (vacancy != Vacancy)
            {
                Vacancy = vacancy;
                LogRenewalFailed(failure, Name, vacancy);
            }

            return false;
        }
        finally
        {
            _changing.Release();
        }
    }

    // A damaged store often can't save its last rows, which are not needed. If it has stayed open, the next step fails.
    private async Task CloseDamagedAsync(ILocalVoter voter)
    {
        _voter = null;
        try
        {
            await voter.DisposeAsync().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogRenewalFailed(failure, Name, "its damaged stores were not closed cleanly");
        }
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "Clustering voter {Voter}: {Trouble}")]
    private partial void LogRenewalFailed(Exception failure, string voter, string trouble);
}
