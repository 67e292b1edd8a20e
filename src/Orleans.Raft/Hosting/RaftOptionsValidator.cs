using System.Runtime.CompilerServices;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Hosting;

/// <summary>Refuses options that cannot work before anything is opened.</summary>
internal sealed class RaftOptionsValidator(
    IOptions<RaftOptions> options,
    IOptions<SiloOptions> silo,
    IEnumerable<RaftGroupFamily> families,
    IEnumerable<ILogStoreFactory> stores,
    ClusteringVoters? voters = null,
    MistypedSettings? mistyped = null
) : IConfigurationValidator
{
    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        var value = options.Value;
        Range(value.TickInterval, TimeSpan.FromMilliseconds(10), TimeSpan.FromSeconds(10));
        Range(value.HeartbeatTicks, 1, 1000);
        Range(value.ElectionTicks, (2 * value.HeartbeatTicks) + 1, 10_000);
        Range(value.RequestTimeout, TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(5));
        Range(value.SilentConnectionTimeout, TimeSpan.FromSeconds(1), TimeSpan.FromHours(1));
        Range(value.MaxEntryBytes, 1 << 10, 16 << 20);
        Range(value.LaneWindowBytes, 2 * value.MaxEntryBytes, 1 << 30);
        Range(value.MaxInflightAppends, 1, 65_536);
        Range(value.MaxInflightBytes, value.MaxEntryBytes, value.LaneWindowBytes);
        Range(value.MaxWaitingRequests, 1, 10_000_000);
        ValidateReadMode(value);
        Range(value.CompactionEntries, 10L, 10_000_000);
        Range(value.CompactionBytes, 64L << 20, 16L << 40);
        Range(value.CompactionTailEntries, 0L, 10_000_000);
        Range(value.MaxConcurrentSnapshots, 1, 64);
        Range(value.SnapshotBytesPerSecond, 1L << 20, 16L << 30);
        Range(value.ReplacementDelay, TimeSpan.Zero, TimeSpan.FromDays(1));
        Range(value.LeaderBalancingInterval, TimeSpan.FromMilliseconds(100), TimeSpan.FromHours(1));
        ValidatePlacement(value);
        ValidateNames(value);
        ValidateFamilies();
        ValidateDirectory(value);
        if (!value.InMemory && !stores.Any())
        {
            var remedy = families.Any()
                ? "Add the package Orleans.Raft.Storage and call siloBuilder.AddRaftEngine(), or set "
                    + "RaftOptions.InMemory to true and lose everything when the silo stops."
                : "If you have removed the last provider, call siloBuilder.AddRaftEngine() in its place. If you need "
                    + "nothing of Raft any more, remove all its calls.";
            throw new OrleansConfigurationException(
                $"RaftOptions.InMemory is false and no storage engine is registered. {remedy}"
            );
        }
    }

    /// <summary>Checks the options that are also reloaded while the silo runs.</summary>
    public static void ValidatePlacement(RaftOptions value)
    {
        Defined(value.Autopilot ?? default, $"RaftOptions.{nameof(RaftOptions.Autopilot)}");
        Range(value.DeadAfter, TimeSpan.FromSeconds(1), TimeSpan.FromDays(365));
        Range(value.SettleTime, TimeSpan.Zero, TimeSpan.FromDays(1));
        Range(value.MovesPerSilo, 1, 64);
        Range(value.MaxGroupBytes, 64L << 10, long.MaxValue);
        Range(value.AuditInterval, TimeSpan.FromSeconds(1), TimeSpan.FromDays(365));
        if (value.Zone is { } zone && (zone.Length > 100 || zone.Trim() != zone || zone.Any(char.IsControl)))
        {
            throw new OrleansConfigurationException(
                $"RaftOptions.Zone is '{zone}'; allowed are up to 100 characters, without control characters and "
                    + "without blanks around them."
            );
        }
    }

    private void ValidateReadMode(RaftOptions value)
    {
        Defined(value.ReadMode, $"RaftOptions.{nameof(RaftOptions.ReadMode)}");
        var lease = value.ReadMode == RaftReadMode.Lease ? "RaftOptions" : null;
        foreach (var family in families)
        {
            if (family.Options.ReadMode is { } mode)
            {
                Defined(mode, $"RaftGroupOptions of {family.Name}: {nameof(RaftGroupOptions.ReadMode)}");
                lease ??= mode == RaftReadMode.Lease ? $"RaftGroupOptions of {family.Name}" : null;
            }
        }

        if (lease is not null && !value.CheckQuorum)
        {
            throw new OrleansConfigurationException(
                $"{lease} has {nameof(RaftOptions.ReadMode)} {RaftReadMode.Lease} and "
                    + $"RaftOptions.{nameof(RaftOptions.CheckQuorum)} is false; with leases it must be true."
            );
        }
    }

    private static void Defined<T>(T value, string name)
        where T : struct, Enum
    {
        if (!Enum.IsDefined(value))
        {
            throw new OrleansConfigurationException(
                $"{name} is {value}; allowed are {string.Join(", ", Enum.GetNames<T>())}."
            );
        }
    }

    private void ValidateNames(RaftOptions value)
    {
        var hasDuplicate = value.InitialSilos.Distinct(StringComparer.Ordinal).Count() < value.InitialSilos.Count;
        if (hasDuplicate || value.InitialSilos.Any(string.IsNullOrWhiteSpace))
        {
            throw new OrleansConfigurationException(
                $"RaftOptions.InitialSilos is [{string.Join(", ", value.InitialSilos)}]; every name must be there "
                    + $"once and not be empty."
            );
        }

        if (value.InitialSilos.FirstOrDefault(IsSeveral) is { } several)
        {
            throw new OrleansConfigurationException(
                $"RaftOptions.InitialSilos has the name '{several}'; each silo's name must be an item of its own, "
                    + "without blanks around it."
            );
        }

        if (value.InitialSilos.Count > 9)
        {
            throw new OrleansConfigurationException(
                $"RaftOptions.InitialSilos has {value.InitialSilos.Count} names; allowed are 0 to 9, best 3 or 5: "
                    + "each of them must run when the cluster is bootstrapped."
            );
        }

        var (option, names) =
            value.InitialSilos.Count > 0
                ? ("RaftOptions.InitialSilos", value.InitialSilos)
                : ("RaftClusteringOptions.Voters", [.. voters?.Names ?? []]);
        if (!value.InMemory && names.Count > 0 && SingleSiloNameConfigurator.IsRandom(silo.Value.SiloName))
        {
            throw new OrleansConfigurationException(
                $"SiloOptions.SiloName is {silo.Value.SiloName}, which is Orleans' random default: with a new name at "
                    + $"every start the silo's data "
                    + $"would belong to no silo. Set SiloOptions.SiloName (Orleans:Name, or the variable "
                    + "Orleans__Name) to a stable name, one of "
                    + $"{option} [{string.Join(", ", names)}] "
                    + "where the silo holds the first replicas, and start all of those. To run one silo alone, as in "
                    + "development, also list only that one. A silo that has data from a run without a name is "
                    + "called silo: under another name it would start empty."
            );
        }
    }

    private void ValidateDirectory(RaftOptions value)
    {
        if (value is { InMemory: false, DataDirectory: "" })
        {
            throw new OrleansConfigurationException(
                "RaftOptions.DataDirectory is empty. Name a directory, or leave it out for raft-data/{SiloName}."
            );
        }

        // A folder of that name may exist, and hold the silo's data.
        if (value.DataDirectory is { } path && LocalFiles.IsUrl(path) && !Directory.Exists(path))
        {
            throw new OrleansConfigurationException(
                $"RaftOptions.DataDirectory: {LocalFiles.DescribeUrl(path)} Name a directory on the silo's own disk."
            );
        }

        mistyped?.Record(
            "RaftOptions.DataDirectory",
            value.InMemory ? null : AmbiguousSettingValues.FindInDirectory(value.DataDirectory)
        );
        var name = silo.Value.SiloName;
        if (value is { InMemory: false, DataDirectory: null } && FindOtherSpelling(name) is { } other)
        {
            throw new OrleansConfigurationException(
                $"SiloOptions.SiloName is {name}, which has no data directory yet, and {other} is there: silo names "
                    + "are case-sensitive, so this silo would start empty. Spell the name as before; for a new "
                    + "silo choose another name, or set RaftOptions.DataDirectory."
            );
        }
    }

    private static string? FindOtherSpelling(string? name) =>
        name is null
        || !Directory.Exists(RaftSettings.DataRoot)
        || Directory.Exists(Path.Combine(RaftSettings.DataRoot, name))
            ? null
            : Directory
                .EnumerateDirectories(RaftSettings.DataRoot)
                .FirstOrDefault(other => name.Equals(Path.GetFileName(other), StringComparison.OrdinalIgnoreCase));

    private bool IsSeveral(string name) =>
        (name.Contains(',') || name.Trim().Length < name.Length) && name != silo.Value.SiloName;

    private void ValidateFamilies()
    {
        foreach (var family in families)
        {
            var group = $"RaftGroupOptions of {family.Name}: ";
            if (family is not { Splitting: not null, Options.Groups: Cluster.FamilySettings.AutomaticGroups })
            {
                Range(family.Options.Groups, 1, 65_536, group);
            }

            Range(family.Options.ReplicationFactor, 1, 9, group);
            Range(family.Options.RequestTimeout, TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(5), group);
            if (
                family.Name.Length is 0 or > 100
                || family.Name.Any(character => character is '/' or '@' or '$' || char.IsControl(character))
            )
            {
                throw new OrleansConfigurationException(
                    $"A group family is called \"{family.Name}\"; a name has 1 to 100 characters, none of them '/', "
                        + $"'@', '$' or a control character."
                );
            }
        }

        var twice = families
            .GroupBy(family => family.Name, StringComparer.Ordinal)
            .FirstOrDefault(same => same.Count() > 1);
        if (twice is not null)
        {
            throw new OrleansConfigurationException(
                $"The group family {twice.Key} is registered {twice.Count()} times; once is allowed."
            );
        }
    }

    // An option that is not set passes. The error names the option by the last part of the expression that reads it.
    private static void Range<T>(
        T? value,
        T low,
        T high,
        string owner = "RaftOptions.",
        [CallerArgumentExpression(nameof(value))] string option = ""
    )
        where T : struct, IComparable<T>
    {
        if (value?.CompareTo(low) < 0 || value?.CompareTo(high) > 0)
        {
            var name = owner + option.Split('.')[^1];
            throw new OrleansConfigurationException($"{name} is {value}; allowed is {low} to {high}.");
        }
    }
}
