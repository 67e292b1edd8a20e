using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Keeps the list of voters up to date with the configuration, so that a cluster's only voter can pass votes on without
/// a restart.
/// </summary>
internal sealed partial class VoterListReloader(RaftClusteringOptions first, string silo, IServiceProvider services)
    : SettingsReloader<RaftClusteringOptions, VoterList>(VoterList.Of(first), services)
{
    private readonly ILogger _logger = services.GetRequiredService<ILogger<VoterListReloader>>();

    /// <inheritdoc/>
    protected override VoterList Accept(RaftClusteringOptions options, VoterList former)
    {
        new RaftClusteringOptionsValidator(options, silo, isSilo: true).ValidateConfiguration();
        var next = VoterList.Of(options);
        if (next.ToString() != former.ToString())
        {
            LogReloaded(next);
        }

        return next;
    }

    /// <inheritdoc/>
    protected override void OnRejected(string reason) => LogRejected(reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "RaftClusteringOptions were reloaded: {List} are to vote.")]
    private partial void LogReloaded(VoterList list);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "The reloaded RaftClusteringOptions are invalid, so the silo keeps the former ones: {Reason}"
    )]
    private partial void LogRejected(string reason);
}
