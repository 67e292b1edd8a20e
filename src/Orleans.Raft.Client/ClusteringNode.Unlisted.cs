using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Storage.Clustering;

/// <content>
/// A silo that was taken out of <c>Voters</c> while it had a vote (docs/safety/voters.md#moving-votes). Votes move
/// only when the rolling restart has ended. If each such silo dropped its vote at its restart, the majority would be
/// lost before that. So it goes on voting until the group has let it go.
/// </content>
internal sealed partial class ClusteringNode
{
    private static readonly TimeSpan BetweenLooks = TimeSpan.FromMilliseconds(50);

    private async Task KeepVoteAsync(VoterOpener opener)
    {
        try
        {
            var group = await FindGroupAsync().ConfigureAwait(false);
            var voter = await MayHaveVoteAsync().ConfigureAwait(false)
                ? await TryResumeAsync(opener, group).ConfigureAwait(false)
                : null;
            _isResuming = false;

            // Only the table can tell the health check that this silo's vote is missing.
            while (voter is null && Table is null && await RefreshAsync(_stopping.Token).ConfigureAwait(false) is null)
            {
                await Task.Delay(BetweenReads, Time, _stopping.Token).ConfigureAwait(false);
            }

            if (voter is not null)
            {
                LogKeepsVote(Name);
                await FollowAsync(voter, () => voter.Table is not null).ConfigureAwait(false);

                // The table that was read last may still show this silo as a voter.
                await RefreshAsync(_stopping.Token).ConfigureAwait(false);
                await _changing.WaitAsync(_stopping.Token).ConfigureAwait(false);
                try
                {
                    await StopVoterAsync().ConfigureAwait(false);
                    LogVoteGone(Name);
                }
                finally
                {
                    _changing.Release();
                }
            }
        }
        catch (OperationCanceledException) when (IsStopping)
        {
            // The node stops, and with it the voter.
        }
        catch (Exception failure)
        {
            // The silo works without its folder, like any other that is not listed.
            _isResuming = false;
            LogNotResumed(Name, failure.Message);
        }
    }

    // The folder may be left over from an earlier membership table, whose only voter would lead it at once. So it is
    // used only for the group of a listed silo.
    private async Task<Guid> FindGroupAsync()
    {
        var redial = Deadline.After(BetweenReads, Time);
        while (true)
        {
            var links = _settings.Voters.Keys.Select(Links.LinkTo).OfType<Link>().ToList();
            var groups = links.Select(static link => link.Peer?.Incarnation ?? Guid.Empty);
            var group = groups.FirstOrDefault(static one => one != Guid.Empty);
            if (group != Guid.Empty)
            {
                return group;
            }

            // Only the handshake names the group, and a new silo may have joined one since.
            if (redial.HasPassed)
            {
                redial = Deadline.After(BetweenReads, Time);
                links.FindAll(static link => link.Peer is not null).ForEach(static link => link.Reconnect());
            }

            await Task.Delay(BetweenLooks, Time, _stopping.Token).ConfigureAwait(false);
        }
    }

    // A table that does not answer may be waiting for this very vote.
    private async Task<bool> MayHaveVoteAsync()
    {
        using var deadline = new CancellationTokenSource(BetweenReads, Time);
        return await RefreshAsync(deadline.Token).ConfigureAwait(false) is not { } table || table.HasVoter(Name);
    }

    private async Task<ILocalVoter?> TryResumeAsync(VoterOpener opener, Guid group)
    {
        await _changing.WaitAsync(_stopping.Token).ConfigureAwait(false);
        try
        {
            _stopping.Token.ThrowIfCancellationRequested();
            var voter = await opener(this, _stopping.Token).ConfigureAwait(false);
            if (voter.Self.Incarnation != group || voter.Table is null)
            {
                await voter.DisposeAsync().ConfigureAwait(false);
                return null;
            }

            // The present connections were made without the voter's identity.
            _voter = voter;
            Links.Reconnect();
            voter.Start();
            return voter;
        }
        finally
        {
            _changing.Release();
        }
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "Clustering voter {Voter} is no longer named in Voters. It keeps its vote until the other voters have "
            + "let it go; keep the silo running until then."
    )]
    private partial void LogKeepsVote(string voter);

    [LoggerMessage(Level = LogLevel.Information, Message = "{Silo} is no longer a clustering voter.")]
    private partial void LogVoteGone(string silo);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Silo} is not named in Voters, and can't use the vote that its folder clustering may hold. If it is "
            + "not a voter any more, delete that folder. {Reason}"
    )]
    private partial void LogNotResumed(string silo, string reason);
}
