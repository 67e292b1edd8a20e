using System.Globalization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Configuration;

/// <summary>
/// Finds configuration keys that have no effect: a misspelled one leaves the default in force, which may be weaker than
/// what was configured. They go to <see cref="MistypedSettings"/>, like misleading values, and a client only logs them.
/// A time that is a plain number is refused: .NET reads it as days.
/// </summary>
internal sealed partial class RaftSectionValidator(
    IServiceProvider services,
    IConfigurationSection? section,
    Type options,
    params string[] others
) : IConfigurationValidator
{
    /// <summary>The section of <see cref="RaftOptions"/>.</summary>
    public const string RaftSection = "Orleans:Raft";

    private readonly ILogger _logger = services.GetRequiredService<ILogger<RaftHost>>();

    /// <summary>Checks the section of <see cref="RaftOptions"/>, if the silo has a configuration.</summary>
    public static RaftSectionValidator OfRaft(IServiceProvider services) =>
        new(
            services,
            services.GetService<IConfiguration>()?.GetSection(RaftSection),
            typeof(RaftOptions),
            "Admin",
            "Backup",
            "Engine",
            "Tls"
        );

    /// <summary>Adds the check of a provider's section, which has Orleans' own keys beside the options.</summary>
    public static void AddFor<TOptions>(
        IServiceCollection services,
        IConfigurationSection section,
        params string[] more
    ) =>
        services.AddTransient<IConfigurationValidator>(provider => new RaftSectionValidator(
            provider,
            section,
            typeof(TOptions),
            ["ProviderType", "ServiceKey", .. more]
        ));

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        if (section is null)
        {
            return;
        }

        var names = CheckKeys();
        if (options == typeof(RaftOptions))
        {
            Record(section.GetSection(nameof(RaftOptions.AllowClientManagement)), AmbiguousSettingValues.FindInSwitch);
            Record(section.GetSection("Admin:JobTimeout"), AmbiguousSettingValues.FindInDuration);
            new RaftSectionValidator(services, section.GetSection("Tls"), typeof(RaftTlsOptions)).CheckKeys();
        }

        RefuseDays(names);
    }

    /// <summary>Reports the keys without effect. Returns the names of the options that keys can set.</summary>
    public string[] CheckKeys()
    {
        // The others are objects, which only code can set.
        var names = options
            .GetProperties()
            .Where(option =>
                option.PropertyType is { IsValueType: true } or { IsGenericType: true }
                || option.PropertyType == typeof(string)
                || option.PropertyType == typeof(Uri)
            )
            .Select(option => option.Name)
            .Except([nameof(RaftOptions.InitialSilosText)])
            .ToArray();
        // Keys such as "//" and "$schema" stand for comments.
        foreach (
            var key in (section?.GetChildren() ?? []).Where(static child =>
                child.Key is [var first, ..] && char.IsLetter(first)
            )
        )
        {
            if (FindInKey(key, names) is not { } mistake)
            {
                continue;
            }

            if (services.GetService<MistypedSettings>() is { } mistyped)
            {
                mistyped.RecordKey(key.Path, mistake);
            }
            else
            {
                LogUnknown(key.Path, mistake);
            }
        }

        return names;
    }

    /// <summary>Throws if one of some times is a plain number.</summary>
    public void RefuseDays(params string[] names)
    {
        if (section is not null)
        {
            Array.ForEach(names, name => RefuseDays(section, name));
        }
    }

    // The end of a sentence that begins with the key. It never has the value, which may be a secret.
    private string? FindInKey(IConfigurationSection key, string[] names)
    {
        if (others.Contains(key.Key, StringComparer.OrdinalIgnoreCase))
        {
            return null;
        }

        var option = Array.Find(options.GetProperties(), one =>
            one.Name.Equals(key.Key, StringComparison.OrdinalIgnoreCase)
        );
        if (option is null)
        {
            return LikelyKey.Find(key.Key, names.Concat(others).Select(name => $"{section!.Path}:{name}")) is { } likely
                ? $"names no option, and has no effect. Did you mean {likely}?"
                : $"names no option, and has no effect. The options of that section are {string.Join(", ", names)}.";
        }

        if (!names.Contains(option.Name))
        {
            return $"has no effect, because only code can set {options.Name}.{option.Name}.";
        }

        if (!key.Exists() && option.PropertyType.IsValueType && Nullable.GetUnderlyingType(option.PropertyType) is null)
        {
            return "is null. Give it a value, or leave the key out to get the default.";
        }

        return null;
    }

    private void RefuseDays(IConfigurationSection configured, string name)
    {
        if (
            IsDuration(name)
            && double.TryParse(configured[name], CultureInfo.InvariantCulture, out var number)
            && number != 0
        )
        {
            throw new OrleansConfigurationException(
                $"{configured.Path}:{name} is '{configured[name]}', which would be days. Write hours, minutes and "
                    + "seconds, such as 00:00:10 for ten seconds."
            );
        }

        if (IsDuration(name))
        {
            Record(configured.GetSection(name), AmbiguousSettingValues.FindInDuration);
        }
    }

    private bool IsDuration(string name)
    {
        var type = options.GetProperty(name)!.PropertyType;
        return (Nullable.GetUnderlyingType(type) ?? type) == typeof(TimeSpan);
    }

    // Only silos keep these records.
    private void Record(IConfigurationSection key, Func<string?, string?> find) =>
        services.GetService<MistypedSettings>()?.Record(key.Path, find(key.Value));

    [LoggerMessage(EventId = (int)RaftEvent.UnknownSetting, Level = LogLevel.Warning, Message = "{Key} {Mistake}")]
    private partial void LogUnknown(string key, string mistake);
}
