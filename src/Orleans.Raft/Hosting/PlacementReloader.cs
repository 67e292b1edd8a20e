using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>Keeps the options that decide where replicas go up to date with the configuration.</summary>
internal sealed partial class PlacementReloader(RaftOptions first, IServiceProvider services, ILogger logger)
    : SettingsReloader<RaftOptions, PlacementSettings>(Of(first), services)
{
    /// <inheritdoc/>
    protected override PlacementSettings Accept(RaftOptions options, PlacementSettings former)
    {
        RaftOptionsValidator.ValidatePlacement(options);
        RaftSectionValidator
            .OfRaft(Services)
            .RefuseDays(nameof(options.DeadAfter), nameof(options.SettleTime), nameof(options.AuditInterval));
        var next = Of(options);
        if (next == former)
        {
            return former;
        }

        LogReloaded(
            options.Autopilot,
            options.HoldsReplicas,
            options.Zone,
            next.DeadAfter,
            next.SettleTime,
            next.MovesPerSilo,
            next.AuditInterval,
            next.MaxGroupBytes
        );
        return next;
    }

    /// <inheritdoc/>
    protected override void OnRejected(string reason) => LogRejected(reason);

    private static PlacementSettings Of(RaftOptions options) =>
        new()
        {
            Mode = (AutopilotMode?)options.Autopilot,
            HoldsReplicas = options.HoldsReplicas,
            Zone = options.Zone ?? "",
            DeadAfter = options.DeadAfter,
            SettleTime = options.SettleTime,
            MovesPerSilo = options.MovesPerSilo,
            AuditInterval = options.AuditInterval,
            MaxGroupBytes = options.MaxGroupBytes,
        };

    [LoggerMessage(
        EventId = (int)RaftEvent.OptionsReloaded,
        Level = LogLevel.Information,
        Message = "RaftOptions were reloaded: Autopilot = {Autopilot}, HoldsReplicas = {HoldsReplicas}, Zone = {Zone}, "
            + "DeadAfter = {DeadAfter}, SettleTime = {SettleTime}, MovesPerSilo = {MovesPerSilo}, "
            + "AuditInterval = {AuditInterval}, MaxGroupBytes = {MaxGroupBytes}."
    )]
    private partial void LogReloaded(
        RaftAutopilotMode? autopilot,
        bool? holdsReplicas,
        string? zone,
        TimeSpan deadAfter,
        TimeSpan settleTime,
        int movesPerSilo,
        TimeSpan auditInterval,
        long maxGroupBytes
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReloadRejected,
        Level = LogLevel.Error,
        Message = "The reloaded RaftOptions are invalid, so the silo keeps the former ones: {Reason}"
    )]
    private partial void LogRejected(string reason);
}
