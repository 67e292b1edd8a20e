using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Knows which silos have the class of a grain type, and which had it when they left. It reads Orleans' manifest and
/// membership, which also cover silos of earlier releases and silos without Raft. Every doubt counts for the class: a
/// silo whose manifest is not known may have all classes, and a class that names no states may use any.
/// </summary>
/// <remarks>Nothing is stored. A silo that was down before this one started counts as having left at that start.</remarks>
internal sealed class GrainClasses(IServiceProvider services)
{
    /// <summary>The property of a grain class in the manifest that has the names of all its states, as a JSON array.</summary>
    public const string StatesProperty = "orleans-raft-states";

    // Membership lists dead silos for a week, and their manifests are large.
    private static readonly TimeSpan ManifestLifetime = TimeSpan.FromDays(1);

    private readonly Dictionary<SiloAddress, Silo> _silos = [];
    private long? _startedAt;

    /// <summary>How long a class may be missing, as during a deployment, before it counts as removed.</summary>
    public TimeSpan Grace { get; set; } = TimeSpan.FromMinutes(10);

    private TimeProvider Time => field ??= SiloTime.Of(services);

    private IClusterMembershipService Membership => field ??= services.GetRequiredService<IClusterMembershipService>();

    private IClusterManifestProvider Manifests => field ??= services.GetRequiredService<IClusterManifestProvider>();

    /// <summary>A grain type without its type arguments, as the manifest has it.</summary>
    public static GrainType DefinitionOf(GrainType type) =>
        GenericGrainType.TryParse(type, out var generic) ? generic.GetUnconstructedGrainType().GrainType : type;

    /// <summary>Whether Orleans or Orleans.Raft uses a type for something that has no grain class, such as a client.</summary>
    public static bool IsReserved(GrainType type) =>
        type.AsSpan().StartsWith("sys."u8) || type.AsSpan().StartsWith("orleans-raft-"u8);

    /// <summary>Like <see cref="Look"/>, with the membership as it is now.</summary>
    public async Task<View> RefreshAsync(CancellationToken cancellationToken)
    {
        await Membership.Refresh(default, cancellationToken);
        return Look();
    }

    /// <summary>Notes which silos have joined or left since the last call, and returns what is known.</summary>
    public View Look()
    {
        lock (_silos)
        {
            var now = Time.GetElapsedTime(_startedAt ??= Time.GetTimestamp());
            var members = Membership.CurrentSnapshot.Members;
            var manifests = Manifests.Current.Silos;
            foreach (var address in members.Keys.Union(_silos.Keys).ToArray())
            {
                var member = members.GetValueOrDefault(address);
                var known = _silos.GetValueOrDefault(address) ?? new Silo(member!.Name, null, null);
                var left = member is { Status: not SiloStatus.Dead } ? null : (TimeSpan?)(known.LeftAt ?? now);
                var isOld = now - left > ManifestLifetime;
                var manifest = isOld ? null : manifests.GetValueOrDefault(address) ?? known.Manifest;
                _silos[address] = new(known.Name, manifest, left);
                if (isOld && member is null)
                {
                    _silos.Remove(address);
                }
            }

            return new([.. _silos.Values.OrderByDescending(static silo => silo.LeftAt)], now, Grace);
        }
    }

    /// <summary>One run of a silo.</summary>
    /// <param name="Name">Its name, which a later run may have too.</param>
    /// <param name="Manifest">Its classes; null if they are not known.</param>
    /// <param name="LeftAt">When it was first seen dead; null while it is not.</param>
    internal sealed record Silo(string Name, GrainManifest? Manifest, TimeSpan? LeftAt)
    {
        /// <summary>Whether it is known to have a class, and with a name, whether that class may use such a state.</summary>
        public bool Has(GrainType type, string? stateName = null) =>
            Manifest?.Grains.GetValueOrDefault(DefinitionOf(type)) is { } grain
            && (
                stateName is null
                || grain.Properties.GetValueOrDefault(StatesProperty) is not { } names
                || JsonSerializer.Deserialize<string[]>(names)!.Contains(stateName)
            );
    }

    /// <summary>The silos at one moment. All times are counted from the start of this silo.</summary>
    internal sealed record View(Silo[] Silos, TimeSpan Now, TimeSpan Grace)
    {
        private IEnumerable<Silo> Running => Silos.Where(static silo => silo.LeftAt is null);

        // A silo that has restarted speaks for its earlier runs.
        private Silo[] Away =>
            field ??= [.. Silos.ExceptBy(Running.Select(static one => one.Name), static one => one.Name)];

        /// <summary>Whether no silo has had the class for the whole grace period.</summary>
        public bool IsRemoved(GrainType type) =>
            Now >= Grace && !IsReserved(type) && !Silos.Any(silo => IsRecent(silo) && silo.Has(type));

        /// <summary>Whether <see cref="IsRemoved"/> may have become true for some type after a time.</summary>
        public bool HasRemovalSince(TimeSpan time) =>
            (time < Grace && Now >= Grace)
            || Silos.Any(silo =>
                !IsRecent(silo) && silo.LeftAt + Grace > time && silo.Manifest?.Grains.Keys.Any(IsRemoved) is true
            );

        /// <summary>Why the items of a grain type must not be deleted; null if they may (docs/safety/console.md#orphans).</summary>
        /// <param name="type">The grain type.</param>
        /// <param name="stateName">Limits the question to the states of this name.</param>
        public string? WhyNeeded(GrainType type, string? stateName = null)
        {
            if (IsReserved(type))
            {
                return $"The grain type '{type}' belongs to Orleans or Orleans.Raft, which delete its data themselves.";
            }

            if (Running.Where(silo => silo.Has(type, stateName)).ToArray() is [_, ..] users)
            {
                return stateName is null
                    ? $"The grain type '{type}' has a class on {NamesOf(users)}. First deploy a release without that class."
                    : $"The class of the grain type '{type}' on {NamesOf(users)} declares the state '{stateName}', or does "
                        + "not show which states it uses. First deploy a release whose class declares only other states.";
            }

            if (Running.Where(static silo => silo.Manifest is null).ToArray() is [_, ..] unknown)
            {
                return $"The grain classes of {NamesOf(unknown)} are not known yet. Try again when no silo is starting.";
            }

            return MayReturnWith(type, stateName).Where(IsRecent).ToArray() is [var last, ..] recent
                ? $"{NamesOf(recent)} left the cluster recently, and may return with the grain type '{type}'. If not, try "
                    + $"again in {MessageText.Count((long)(last.LeftAt!.Value + Grace - Now).TotalMinutes + 1, "minute")}."
                : null;
        }

        /// <summary>Whether a silo has, or had when it left, the class of a grain type.</summary>
        public bool KnowsClass(GrainType type) => Silos.Any(silo => silo.Has(type));

        /// <summary>Whether a running silo has the class of a grain type.</summary>
        public bool RunsClass(GrainType type) => Running.Any(silo => silo.Has(type));

        /// <summary>What may still need items that can be deleted; null if nothing is known.</summary>
        public string? DescribeDoubts(GrainType type, string? stateName) =>
            stateName is not null && RunsClass(type)
                ? $"The class still runs, and does not declare '{stateName}'. Do not continue if it opens that state at run time, "
                    + $"as with IPersistentStateFactory or IGrainStorage. {DescribeAbsent(type, stateName)}".TrimEnd()
                : DescribeAbsent(type, stateName);

        private string? DescribeAbsent(GrainType type, string? stateName) =>
            MayReturnWith(type, stateName).ToArray() switch
            {
                [] => null,
                var absent when Array.FindAll(absent, static silo => silo.Manifest is not null) is [_, ..] users =>
                    $"These silos are down, and had the class when they left: {NamesOf(users)}. Do not continue if they will return with it.",
                var absent =>
                    $"These silos are down, and their classes are not known: {NamesOf(absent)}. Do not continue if one will return with this class.",
            };

        private static string NamesOf(Silo[] silos) =>
            MessageText.List(silos.Select(static silo => silo.Name).Distinct());

        private IEnumerable<Silo> MayReturnWith(GrainType type, string? stateName) =>
            Away.Where(silo => silo.Manifest is null || silo.Has(type, stateName));

        private bool IsRecent(Silo silo) => silo.LeftAt is not { } left || Now - left < Grace;
    }
}
