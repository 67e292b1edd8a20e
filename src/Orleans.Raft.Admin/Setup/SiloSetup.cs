using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Admin;

/// <summary>What one silo tells the <see cref="Checklist"/> about its settings and its process.</summary>
internal sealed record SiloSetup
{
    public bool IsInMemory { get; init; }

    public bool HasRelativeDirectory { get; init; }

    public bool HasSchedule { get; init; }

    public bool EncryptsBackups { get; init; }

    /// <summary>Null where the operating system does not tell it.</summary>
    public long? OpenFileLimit { get; init; }

    public static SiloSetup Read(AdminSilo silo)
    {
        var services = silo.Services;
        var clustering = services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value;
        var backups = services.GetService<BackupService>()?.Silo;
        string[] directories = [silo.Local.DataDirectory, clustering.DataDirectory ?? silo.Local.DataDirectory];
        return new()
        {
            IsInMemory = services.GetRequiredService<IOptions<RaftOptions>>().Value.InMemory,
            HasRelativeDirectory = !directories.All(Path.IsPathFullyQualified),
            HasSchedule = backups?.Options.Interval is not null,
            EncryptsBackups = backups?.Keys.Encrypts is true,
            OpenFileLimit = OpenFiles.Limit,
        };
    }
}
