using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Explains why a replacement of a voter waits, and ends the wait where it is hopeless. A silo opens the clustering port
/// before it joins the cluster, and only if its own <c>Voters</c> name it. So a newcomer that is not in membership may
/// yet come, and one that runs and does not answer never will.
/// </summary>
/// <param name="node">This process's clustering.</param>
/// <param name="voter">The voter that is replaced.</param>
/// <param name="newcomer">The silo that takes its place.</param>
/// <param name="logger">Takes the warnings.</param>
internal sealed partial class VoterReplacementWait(ClusteringNode node, string voter, string newcomer, ILogger logger)
{
    // The leader has dialed several times by then.
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(5);

    private volatile string _reason = "no voter has answered yet";

    // Since when the newcomer has been running and silent.
    private long? _silentSince;

    /// <summary>The leader's answer while the newcomer does not answer. Leaders of all releases begin it alike.</summary>
    public static string DescribeSilence(string newcomer, string? failure) =>
        $"{Silence(newcomer)}. It must run, and be named in its own Voters with the address that is dialed. {failure}";

    /// <summary>Logs what the replacement waits for.</summary>
    public void Log() => LogWaiting(logger, voter, newcomer, _reason);

    /// <summary>Takes an answer after which the request is repeated.</summary>
    /// <exception cref="TableUnavailableException">The newcomer runs and does not answer.</exception>
    public async Task OnAnswerAsync(Answer answer, CancellationToken cancellationToken)
    {
        _reason = answer.Text.Length > 0 ? answer.Text : answer.ToString();
        if (!answer.Text.StartsWith(Silence(newcomer), StringComparison.Ordinal))
        {
            _silentSince = null;
            return;
        }

        // Under the voter's own name, membership may still show the process that has lost its directory.
        if (voter == newcomer || !await IsRunningAsync(cancellationToken).ConfigureAwait(false))
        {
            _silentSince = null;
            return;
        }

        _silentSince ??= node.Time.GetTimestamp();
        if (node.Time.GetElapsedTime(_silentSince.Value) >= SilenceLimit)
        {
            throw new TableUnavailableException(
                $"The voter {voter} was not replaced: the silo {newcomer} runs, but does not listen as a voter. Add "
                    + $"{newcomer} to its own RaftClusteringOptions.Voters and restart it, or correct the address, and "
                    + $"repeat the call. Last answer: {_reason}"
            );
        }
    }

    private static string Silence(string newcomer) => $"{newcomer} does not answer";

    private async Task<bool> IsRunningAsync(CancellationToken cancellationToken)
    {
        // The table's own error for a wait that is cancelled here would hide what the replacement waits for.
        TableView table;
        try
        {
            table = await node.Client.ReadAsync(isLinearizable: true, cancellationToken).ConfigureAwait(false);
        }
        catch (TableUnavailableException) when (cancellationToken.IsCancellationRequested)
        {
            return false;
        }

        return table.Rows.Values.Any(row =>
            row.Status == (int)SiloStatus.Active
            && string.Equals(row.SiloName, newcomer, StringComparison.OrdinalIgnoreCase)
        );
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Clustering voter {Voter} is not yet replaced by {Newcomer}: {Reason}"
    )]
    private static partial void LogWaiting(ILogger logger, string voter, string newcomer, string reason);
}
