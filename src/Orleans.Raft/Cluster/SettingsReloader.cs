using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Keeps settings up to date with the configuration. After a reload, the options are built again when the settings are
/// next needed. If they can't be built or are invalid, the last valid settings remain, and the mistake is reported once.
/// <see cref="IOptionsMonitor{TOptions}"/> would throw to each reader instead.
/// </summary>
internal abstract class SettingsReloader<TOptions, TSettings>
    where TOptions : class
{
    private readonly Lock _gate = new();
    private TSettings _settings;
    private IChangeToken[] _tokens;

    protected SettingsReloader(TSettings first, IServiceProvider services)
    {
        _settings = first;
        Services = services;
        _tokens = Watch();
    }

    protected IServiceProvider Services { get; }

    /// <summary>The settings as of now.</summary>
    public TSettings Read()
    {
        lock (_gate)
        {
            if (Array.Exists(_tokens, static token => token.HasChanged))
            {
                _tokens = Watch();
                Reload_Locked();
            }

            return _settings;
        }
    }

    /// <summary>Returns the settings that reloaded options give, or throws if the options are invalid.</summary>
    protected abstract TSettings Accept(TOptions options, TSettings former);

    protected abstract void OnRejected(string reason);

    private IChangeToken[] Watch() =>
        [
            .. Services
                .GetServices<IOptionsChangeTokenSource<TOptions>>()
                .Select(static source => source.GetChangeToken()),
            .. Services.GetServices<IConfiguration>().Select(static configuration => configuration.GetReloadToken()),
        ];

    private void Reload_Locked()
    {
        try
        {
            var options = Services.GetRequiredService<IOptionsFactory<TOptions>>().Create(Options.DefaultName);
            _settings = Accept(options, _settings);
        }
        catch (Exception exception)
        {
            OnRejected(exception.Message);
        }
    }
}
