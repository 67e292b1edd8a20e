using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The keys of an object store's section, as properties.</summary>
internal interface IStoreSettings
{
    /// <summary>Makes the sink, without a request to the store.</summary>
    /// <param name="variables">Reads the environment, for the vendor's usual variables.</param>
    /// <exception cref="ArgumentException">The settings are invalid. The message quotes no secret.</exception>
    IRaftBackupSink Open(Func<string, string?> variables);
}

/// <summary>
/// The object store that a silo's configuration names in <c>Orleans:Raft:Backup:S3</c> or <c>:Azure</c>. Orleans finds
/// providers only for its own sections, so the store's package is loaded by its name here. An application that
/// references the package needs no code for it.
/// </summary>
internal sealed class ConfiguredStore(IServiceProvider services)
{
    /// <summary>The names of the sections, with which the packages' names end.</summary>
    public static readonly string[] Kinds = ["S3", "Azure"];

    private readonly Lazy<IRaftBackupSink?> _sink = new(() => Open(services));

    /// <summary>The store's sink; null if the configuration names none.</summary>
    /// <exception cref="OrleansConfigurationException">The configuration is invalid.</exception>
    public IRaftBackupSink? Sink => _sink.Value;

    /// <summary>The class of a section's keys.</summary>
    /// <exception cref="OrleansConfigurationException">The application does not have its package.</exception>
    public static Type SettingsOf(string kind) =>
        Type.GetType($"Orleans.Raft.Backup.{kind}.{kind}Settings, Orleans.Raft.Backup.{kind}")
        ?? throw new OrleansConfigurationException(
            $"{RaftBackupOptionsValidator.Section}:{kind} is set, but the application does not have the package "
                + $"Orleans.Raft.Backup.{kind}. Add that package to the silo's project, or remove the section."
        );

    private static IRaftBackupSink? Open(IServiceProvider services)
    {
        // Templates of deployments leave unused keys empty.
        var backup = services.GetService<IConfiguration>()?.GetSection(RaftBackupOptionsValidator.Section);
        var kinds = Array.FindAll(Kinds, kind =>
            backup?.GetSection(kind).AsEnumerable().Any(static key => !string.IsNullOrEmpty(key.Value)) is true
        );
        if (kinds is not [var chosen, ..])
        {
            return null;
        }

        var section = backup!.GetSection(chosen);
        string? rival = null;
        if (kinds is [_, var second])
        {
            rival = $"{backup.Path}:{second} is set";
        }
        else if (services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(IRaftBackupSink)))
        {
            rival = $"an {nameof(IRaftBackupSink)} is registered in code";
        }

        if (rival is not null)
        {
            throw new OrleansConfigurationException($"{section.Path} is set, and {rival}. Remove one of them.");
        }

        var type = SettingsOf(chosen);
        new RaftSectionValidator(services, section, type).ValidateConfiguration();
        try
        {
            // Key by key, because the binder's errors quote values.
            var settings = (IStoreSettings)Activator.CreateInstance(type)!;
            foreach (var key in type.GetProperties())
            {
                key.SetValue(settings, section[key.Name] is { Length: > 0 } value ? value : null);
            }

            return settings.Open(Environment.GetEnvironmentVariable);
        }
        catch (ArgumentException exception)
        {
            throw new OrleansConfigurationException($"{section.Path}: {exception.Message}");
        }
    }
}
