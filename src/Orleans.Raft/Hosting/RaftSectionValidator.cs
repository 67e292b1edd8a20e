using System.Globalization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Configuration;

/// <summary>
/// Warns of configuration keys that have no effect: a misspelled one leaves the default in force, which may be weaker
/// than what was configured. Unknown keys are not refused, since configuration is shared, also with newer versions. A
/// time that is a plain number is refused: .NET reads it as days. Other misleading values go to
/// <see cref="MistypedSettings"/>.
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

        // The others are objects, which only code can set.
        var names = options
            .GetProperties()
            .Where(option =>
                option.PropertyType is { IsValueType: true } or { IsGenericType: true }
                || option.PropertyType == typeof(string)
            )
            .Select(option => option.Name)
            .Except([nameof(RaftOptions.InitialSilosText)])
            .ToArray();
        foreach (var key in section.GetChildren().Select(child => child.Key))
        {
            if (!names.Concat(others).Contains(key, StringComparer.OrdinalIgnoreCase))
            {
                LogUnknown($"{section.Path}:{key}", options.Name, string.Join(", ", names));
            }
        }

        if (options == typeof(RaftOptions))
        {
            // These keys are read even if the section is not bound.
            Record(section.GetSection(nameof(RaftOptions.AllowClientManagement)), AmbiguousSettingValues.FindInSwitch);
            Record(section.GetSection("Admin:JobTimeout"), AmbiguousSettingValues.FindInDuration);
        }

        if (options != typeof(RaftOptions) || IsBound)
        {
            Array.ForEach(names, name => RefuseDays(section, name));
            WarnOfNulls(section, names);
        }
        else
        {
            WarnOfUnbound(section, names);
        }
    }

    /// <summary>Throws if one of some times is a plain number in a section that the silo reads.</summary>
    public void RefuseDays(params string[] names)
    {
        if (section is not null && IsBound)
        {
            Array.ForEach(names, name => RefuseDays(section, name));
        }
    }

    // .NET binds null to 0 or false, which turns off what is on by default.
    private void WarnOfNulls(IConfigurationSection configured, string[] names)
    {
        foreach (var key in configured.GetChildren().Where(child => !child.Exists()))
        {
            if (
                names.FirstOrDefault(name => name.Equals(key.Key, StringComparison.OrdinalIgnoreCase)) is { } name
                && options.GetProperty(name)!.PropertyType is { IsValueType: true } type
                && Activator.CreateInstance(type) is { } zero
            )
            {
                LogNull(key.Path, options.Name, name, zero);
            }
        }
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

        RecordDays(configured, name);
    }

    private void RecordDays(IConfigurationSection configured, string name)
    {
        if (IsDuration(name))
        {
            Record(configured.GetSection(name), AmbiguousSettingValues.FindInDuration);
        }
    }

    private bool IsDuration(string name) =>
        options.GetProperty(name)!.PropertyType is var type
        && (Nullable.GetUnderlyingType(type) ?? type) == typeof(TimeSpan);

    // Only silos keep these records.
    private void Record(IConfigurationSection key, Func<string?, string?> find) =>
        services.GetService<MistypedSettings>()?.Record(key.Path, find(key.Value));

    // Code that binds the section in a delegate can't be seen; then the options have the keys' values.
    private bool IsBound =>
        services.GetServices<IConfigureOptions<RaftOptions>>().OfType<RaftOptionsSection>().Any()
        || services.GetServices<IOptionsChangeTokenSource<RaftOptions>>().Any();

    private void WarnOfUnbound(IConfigurationSection configured, string[] names)
    {
        var present = services.GetRequiredService<IOptions<RaftOptions>>().Value;
        foreach (var name in names.Where(name => configured.GetSection(name).Exists()))
        {
            var option = typeof(RaftOptions).GetProperty(name)!;
            var key = configured.GetSection(name);
            if (
                name == nameof(RaftOptions.AllowClientManagement)
                && AmbiguousSettingValues.FindInSwitch(key.Value) is not null
            )
            {
                // It is reported as mistyped, and binding the section would not help.
                continue;
            }

            var found = Text(option.GetValue(present));
            if (found != Read(key, option.PropertyType))
            {
                LogUnbound(key.Path, key.Value ?? "a list", name, found, configured.Path);
            }
            else
            {
                RecordDays(configured, name);
            }
        }
    }

    // The text of the value that a key would give its option; null if it is invalid.
    private static string? Read(IConfigurationSection key, Type type)
    {
        try
        {
            return Text(
                type == typeof(IList<string>) && key.Value is { } list
                    ? list.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                    : key.Get(type)
            );
        }
        catch (InvalidOperationException)
        {
            return null;
        }
    }

    private static string Text(object? value) =>
        value is IEnumerable<string> names ? $"[{string.Join(", ", names)}]" : value?.ToString() ?? "null";

    [LoggerMessage(
        EventId = (int)RaftEvent.UnknownSetting,
        Level = LogLevel.Warning,
        Message = "The configuration key {Key} names no option of {Options} and has no effect. Options are: {Names}."
    )]
    private partial void LogUnknown(string key, string options, string names);

    [LoggerMessage(
        EventId = (int)RaftEvent.UnreadSetting,
        Level = LogLevel.Warning,
        Message = "The configuration key {Key} is {Asked}, and RaftOptions.{Name} is {Found}: this silo "
            + "does not read the section, because its Raft provider is added in code. Call "
            + "silo.Services.Configure<RaftOptions>(configuration.GetSection(\"{Section}\")), or remove the key."
    )]
    private partial void LogUnbound(string key, string asked, string name, string found, string section);

    [LoggerMessage(
        EventId = (int)RaftEvent.NullSetting,
        Level = LogLevel.Warning,
        Message = "The configuration key {Key} is null, which sets {Options}.{Name} to {Value}. To get the default, leave "
            + "the key out."
    )]
    private partial void LogNull(string key, string options, string name, object value);
}
