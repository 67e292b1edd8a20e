using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Keeps the options that decide where replicas go up to date with the configuration. The options are built again when
/// they are next needed after a reload. If the new ones are invalid, the silo keeps the last valid ones.
/// </summary>
internal sealed partial class PlacementReloader
{
    private readonly IServiceProvider _services;
    private readonly ILogger _logger;
    private readonly Lock _gate = new();
    private PlacementSettings _settings;
    private IChangeToken[] _tokens;

    public PlacementReloader(RaftOptions options, IServiceProvider services, ILogger logger)
    {
        (_services, _logger, _settings) = (services, logger, Of(options));
        _tokens = Watch();
    }

    /// <summary>The settings as of now.</summary>
    public PlacementSettings Read()
    {
        lock (_gate)
        {
            if (Array.Exists(_tokens, static token => token.HasChanged))
            {
                _tokens = Watch();
                Reload();
            }

            return _settings;
        }
    }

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

    private IChangeToken[] Watch() =>
        [
            .. _services
                .GetServices<IOptionsChangeTokenSource<RaftOptions>>()
                .Select(static source => source.GetChangeToken()),
            .. _services.GetServices<IConfiguration>().Select(static configuration => configuration.GetReloadToken()),
        ];

    private void Reload()
    {
        try
        {
            var options = _services.GetRequiredService<IOptionsFactory<RaftOptions>>().Create(Options.DefaultName);
            RaftOptionsValidator.ValidatePlacement(options);
            RaftSectionValidator
                .OfRaft(_services)
                .RefuseDays(nameof(options.DeadAfter), nameof(options.SettleTime), nameof(options.AuditInterval));
            if (Of(options) is var next && next != _settings)
            {
                _settings = next;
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
            }
        }
        catch (Exception exception)
        {
            LogRejected(exception.Message);
        }
    }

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
