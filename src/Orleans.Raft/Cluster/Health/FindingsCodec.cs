using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The form in which a surveyor passes its <see cref="ReplicaFindings"/> on (<see cref="SurveyThrottle"/>). Its size
/// follows what is wrong, and not the size of the cluster: silos that are well are listed only while the catalog has no
/// majority, since only the remedy for that names them.
/// </summary>
internal static class FindingsCodec
{
    /// <summary>The findings as a message.</summary>
    public static FindingsAnswer Encode(ReplicaFindings findings)
    {
        bool IsListed(string silo) =>
            findings.IsCatalogStopped
            || findings.Silos.ContainsKey(silo)
            || findings.NonHolders.Contains(silo)
            || findings.Waiting.Any(one => one.Silo == silo);
        return new()
        {
            UnderReplicated = { Encode(findings.UnderReplicated) },
            WithoutMajority = { Encode(findings.WithoutMajority) },
            Voters = findings.Voters,
            Leaderless = { Encode(findings.Leaderless) },
            Unwritable = { Encode(findings.Unwritable) },
            Unregistered = { Encode(findings.Unregistered) },
            Disputed = { Encode(findings.Disputed) },
            Silos = { Encode(findings.Silos.Select(static one => (one.Key, one.Value))) },
            Directories = { Encode(findings.Directories) },
            Survivors = { Encode(findings.Survivors.Where(one => IsListed(one.Silo))) },
            Answering = { findings.Answering.Where(IsListed) },
            NonHolders = { findings.NonHolders },
            Stuck = { findings.Stuck },
            Draining = { findings.Draining },
            CatalogCopies =
            {
                findings.CatalogCopies.Select(static one => new FoundReplica
                {
                    Silo = one.Silo,
                    IsRunning = one.IsRunning,
                }),
            },
            Faulted = { findings.Faulted.Select(static one => Encode(one.Group, one.Silo, one.Hangs)) },
            Damaged = { findings.Damaged.Select(static one => Encode(one.Group, one.Silo, hangs: false)) },
            Waiting = { Encode(findings.Waiting) },
            Reported = { findings.Reported.Select(Encode) },
            Thrown =
            {
                findings.Thrown.Select(static one => new FoundCommand
                {
                    Family = one.Group.Name,
                    Index = one.Group.Index,
                    Entry = one.Index,
                    Offset = one.Offset,
                }),
            },
            HasVanishedGroups = findings.HasVanishedGroups,
            HasNoHolder = findings.HasNoHolder,
        };
    }

    /// <summary>The findings in a message.</summary>
    public static ReplicaFindings Read(FindingsAnswer answer) =>
        new(
            Read(answer.UnderReplicated),
            Read(answer.WithoutMajority),
            answer.Silos.ToImmutableSortedDictionary(
                static one => one.Silo,
                static one => one.Text,
                StringComparer.Ordinal
            ),
            [.. answer.NonHolders]
        )
        {
            Voters = answer.Voters ?? new(),
            Leaderless = Read(answer.Leaderless),
            Unwritable = Read(answer.Unwritable),
            Unregistered = Read(answer.Unregistered),
            Disputed = Read(answer.Disputed),
            Directories = [.. answer.Directories.Select(static one => (one.Silo, one.Text))],
            Survivors = [.. answer.Survivors.Select(static one => (one.Silo, one.Text))],
            Answering = [.. answer.Answering],
            Stuck = [.. answer.Stuck],
            Draining = [.. answer.Draining],
            CatalogCopies = [.. answer.CatalogCopies.Select(static one => (one.Silo, one.IsRunning))],
            Faulted =
            [
                .. answer.Faulted.Select(static one => (new RaftGroupId(one.Family, one.Index), one.Silo, one.Hangs)),
            ],
            Damaged = [.. answer.Damaged.Select(static one => (new RaftGroupId(one.Family, one.Index), one.Silo))],
            Waiting = [.. answer.Waiting.Select(static one => (one.Silo, one.Text))],
            Reported = [.. answer.Reported.Select(Read)],
            Thrown =
            [
                .. answer.Thrown.Select(static one => new SkippedCommand(
                    new(one.Family, one.Index),
                    one.Entry,
                    one.Offset
                )),
            ],
            HasVanishedGroups = answer.HasVanishedGroups,
            HasNoHolder = answer.HasNoHolder,
        };

    /// <summary>One finding as a message.</summary>
    public static FindingReport Encode(Finding finding) =>
        new()
        {
            IsUnavailable = finding.Severity is HealthLevel.Unavailable,
            Message = finding.WithoutKeys ?? finding.Message,
            WithKeys = finding.WithoutKeys is null ? "" : finding.Message,
            Source = finding.Source ?? "",
            Kind = finding.Kind ?? "",
            Remedy = finding.Remedy,
            Silo = finding.Silo ?? "",
            Group = finding.Group ?? "",
        };

    /// <summary>The finding in a message.</summary>
    public static Finding Read(FindingReport found)
    {
        Remedy remedy = new(found.Kind, found.Remedy, NullIfEmpty(found.Silo), NullIfEmpty(found.Group));
        var finding = found.IsUnavailable
            ? Finding.Unavailable(found.Message, remedy)
            : Finding.Degraded(found.Message, remedy);
        return finding with
        {
            Message = NullIfEmpty(found.WithKeys) ?? found.Message,
            WithoutKeys = found.WithKeys.Length > 0 ? found.Message : null,
            Source = NullIfEmpty(found.Source),
        };

        static string? NullIfEmpty(string text) => text.Length == 0 ? null : text;
    }

    private static FoundReplica Encode(RaftGroupId group, string silo, bool hangs) =>
        new()
        {
            Family = group.Name,
            Index = group.Index,
            Silo = silo,
            Hangs = hangs,
        };

    private static IEnumerable<FoundGroups> Encode(ImmutableArray<RaftGroupId> groups) =>
        groups
            .GroupBy(static group => group.Name, static group => group.Index, StringComparer.Ordinal)
            .Select(static family => new FoundGroups { Family = family.Key, Indexes = { family } });

    private static IEnumerable<FoundSilo> Encode(IEnumerable<(string Silo, string Text)> silos) =>
        silos.Select(static one => new FoundSilo { Silo = one.Silo, Text = one.Text });

    private static ImmutableArray<RaftGroupId> Read(IEnumerable<FoundGroups> families) =>
        [.. from family in families from index in family.Indexes select new RaftGroupId(family.Family, index)];
}
