using System.Collections.Immutable;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Configuration;

/// <summary>
/// The settings of a silo in which <see cref="AmbiguousSettingValues"/> has found a mistake (docs/safety/history.md#mistyped-settings).
/// <para>
/// Such a value is never corrected, because a cluster may run with it: without its quotes, a path names an empty directory.
/// Nor is it always refused, because that cluster must still restart, replace a disk and add workers. So validators only
/// record it here, which puts it into the log and the status. A silo that would found a cluster then fails to start.
/// </para>
/// <para>
/// A key without effect, which is unknown or null, can be removed at no risk. So it also stops a silo that would begin to
/// keep data in an existing cluster. A silo with data only reports it: the key may be of a newer release.
/// </para>
/// </summary>
internal sealed partial class MistypedSettings(IOptions<SiloOptions> silo, ILogger<RaftHost> logger) : IHealthFindings
{
    private static readonly ImmutableSortedDictionary<string, string> None = ImmutableSortedDictionary.Create<
        string,
        string
    >(StringComparer.Ordinal);

    private ImmutableSortedDictionary<string, string> _values = None;
    private ImmutableSortedDictionary<string, string> _keys = None;

    /// <summary>Why this silo must not found a cluster; null if it may.</summary>
    public string? Refusal =>
        Mistakes.Any()
            ? $"{string.Join(" ", Mistakes)} No new cluster is created with such a setting. If this silo is to "
                + "join a cluster that exists, you can also start that cluster's other silos first."
            : null;

    /// <summary>Why this silo must not begin to keep data; null if it may.</summary>
    public string? KeyRefusal =>
        _keys.IsEmpty ? null : $"{string.Join(" ", Mistakes)} A silo without data does not start with such a key.";

    private IEnumerable<string> Mistakes => _keys.Values.Concat(_values.Values);

    /// <summary>Whether a process keeps these records, as silos do. It creates no service.</summary>
    public static bool AreKeptBy(IServiceProvider services) =>
        services.GetService<IServiceProviderIsService>()?.IsService(typeof(MistypedSettings)) is true;

    /// <summary>Registers it, once.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton<MistypedSettings>();
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IHealthFindings, MistypedSettings>(static one =>
                one.GetRequiredService<MistypedSettings>()
            )
        );
    }

    /// <summary>Records the mistake in a setting, or with null that a reload has corrected it.</summary>
    public void Record(string setting, string? mistake)
    {
        if (mistake is null)
        {
            ImmutableInterlocked.Update(ref _values, all => all.Remove(setting));
        }
        else
        {
            Add(ref _values, setting, mistake);
        }
    }

    /// <summary>Records a key that has no effect.</summary>
    public void RecordKey(string key, string mistake) => Add(ref _keys, key, mistake);

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        Mistakes.Select(mistake =>
            Finding.Degraded($"A setting of {silo.Value.SiloName} is mistyped: {mistake}", Remedies.SettingMistyped())
        );

    private void Add(ref ImmutableSortedDictionary<string, string> mistakes, string setting, string mistake)
    {
        if (ImmutableInterlocked.Update(ref mistakes, all => all.SetItem(setting, $"{setting} {mistake}")))
        {
            var remedy = Remedies.SettingMistyped().Text;
            LogMistyped(logger, setting, mistake, remedy);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.MistypedSetting,
        Level = LogLevel.Warning,
        Message = "{Setting} {Mistake} {Remedy}"
    )]
    private static partial void LogMistyped(ILogger logger, string setting, string mistake, string remedy);
}
