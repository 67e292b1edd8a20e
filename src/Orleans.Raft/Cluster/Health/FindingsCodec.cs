using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The form in which a surveyor passes its <see cref="CopyFindings"/> on (<see cref="SurveyPace"/>). Its size follows what
/// is wrong, and not the size of the cluster: silos that are well are listed only while the catalog has no majority, since
/// only the remedy for that names them.
/// </summary>
internal static class FindingsCodec
{
    /// <summary>The findings as a message.</summary>
    public static FindingsAnswer Encode(CopyFindings findings)
    {
        bool IsListed(string silo) =>
            findings.IsCatalogStopped || findings.Silos.ContainsKey(silo) || findings.NonHolders.Contains(silo);
        return new()
        {
            UnderReplicated = { Encode(findings.UnderReplicated) },
            WithoutMajority = { Encode(findings.WithoutMajority) },
            Disputed = { Encode(findings.Disputed) },
            Silos = { Encode(findings.Silos.Select(static one => (one.Key, one.Value))) },
            Directories = { Encode(findings.Directories) },
            Survivors = { Encode(findings.Survivors.Where(one => IsListed(one.Silo))) },
            Answering = { findings.Answering.Where(IsListed) },
            NonHolders = { findings.NonHolders },
            Draining = { findings.Draining },
            CatalogCopies =
            {
                findings.CatalogCopies.Select(static one => new FoundReplica
                {
                    Silo = one.Silo,
                    IsRunning = one.IsRunning,
                }),
            },
            Faulted =
            {
                findings.Faulted.Select(static one => new FoundReplica
                {
                    Family = one.Group.Name,
                    Index = one.Group.Index,
                    Silo = one.Silo,
                    Hangs = one.Hangs,
                }),
            },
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
    public static CopyFindings Read(FindingsAnswer answer) =>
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
            Disputed = Read(answer.Disputed),
            Directories = [.. answer.Directories.Select(static one => (one.Silo, one.Text))],
            Survivors = [.. answer.Survivors.Select(static one => (one.Silo, one.Text))],
            Answering = [.. answer.Answering],
            Draining = [.. answer.Draining],
            CatalogCopies = [.. answer.CatalogCopies.Select(static one => (one.Silo, one.IsRunning))],
            Faulted =
            [
                .. answer.Faulted.Select(static one => (new RaftGroupId(one.Family, one.Index), one.Silo, one.Hangs)),
            ],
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

    private static IEnumerable<FoundGroups> Encode(ImmutableArray<RaftGroupId> groups) =>
        groups
            .GroupBy(static group => group.Name, static group => group.Index, StringComparer.Ordinal)
            .Select(static family => new FoundGroups { Family = family.Key, Indexes = { family } });

    private static IEnumerable<FoundSilo> Encode(IEnumerable<(string Silo, string Text)> silos) =>
        silos.Select(static one => new FoundSilo { Silo = one.Silo, Text = one.Text });

    private static ImmutableArray<RaftGroupId> Read(IEnumerable<FoundGroups> families) =>
        [.. from family in families from index in family.Indexes select new RaftGroupId(family.Family, index)];
}
