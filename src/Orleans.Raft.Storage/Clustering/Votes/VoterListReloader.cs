using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Keeps the list of voters up to date with the configuration, so that a cluster's only voter can pass votes on without
/// a restart. If a reloaded list is invalid, the silo keeps the last valid one.
/// </summary>
internal sealed partial class VoterListReloader
{
    private readonly IServiceProvider _services;
    private readonly string _silo;
    private readonly ILogger _logger;
    private readonly Lock _gate = new();
    private VoterList _list;
    private IChangeToken[] _tokens;

    public VoterListReloader(RaftClusteringOptions options, string silo, IServiceProvider services)
    {
        (_services, _silo, _list) = (services, silo, VoterList.Of(options));
        _logger = services.GetRequiredService<ILogger<VoterListReloader>>();
        _tokens = Watch();
    }

    /// <summary>The list as of now.</summary>
    public VoterList Read()
    {
        lock (_gate)
        {
            if (Array.Exists(_tokens, static token => token.HasChanged))
            {
                _tokens = Watch();
                Reload();
            }

            return _list;
        }
    }

    private IChangeToken[] Watch() =>
        [
            .. _services
                .GetServices<IOptionsChangeTokenSource<RaftClusteringOptions>>()
                .Select(static source => source.GetChangeToken()),
            .. _services.GetServices<IConfiguration>().Select(static configuration => configuration.GetReloadToken()),
        ];

    private void Reload()
    {
        try
        {
            var factory = _services.GetRequiredService<IOptionsFactory<RaftClusteringOptions>>();
            var options = factory.Create(Options.DefaultName);
            new RaftClusteringOptionsValidator(options, _silo, isSilo: true).ValidateConfiguration();
            var former = _list.ToString();
            _list = VoterList.Of(options);
            if (_list.ToString() != former)
            {
                LogReloaded(_list);
            }
        }
        catch (Exception exception)
        {
            LogRejected(exception.Message);
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "RaftClusteringOptions were reloaded: {List} are to vote.")]
    private partial void LogReloaded(VoterList list);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "The reloaded RaftClusteringOptions are invalid, so the silo keeps the former ones: {Reason}"
    )]
    private partial void LogRejected(string reason);
}
