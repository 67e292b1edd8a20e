using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft.Admin;

/// <summary>One version of an index as the HTTP API shows it.</summary>
internal sealed class IndexView(string provider, RaftIndexStatus index, GrainKeys? keys)
{
    public string Provider => provider;

    public string Name => index.Name;

    public int Version => index.Version;

    public string Type => $"{index.GrainType}";

    public string StateName => index.StateName;

    public IEnumerable<object> Columns =>
        index.Columns.Select(column => new
        {
            column.Name,
            column.Type,
            column.IsDescending,
            column.IsCollection,
            Form = ColumnText.FormOf(column),
        });

    public IEnumerable<object> Included => index.Included.Select(value => new { value.Name, value.Type });

    public TimeSpan? ExpireAfter => index.ExpireAfter;

    public string State
    {
        get
        {
            if (index.IsReady)
            {
                return "ready";
            }

            return index.BuiltGroups < index.Groups ? "building" : "incomplete";
        }
    }

    public bool IsDeclared => index.IsDeclared;

    public int Groups => index.Groups;

    public int BuiltGroups => index.BuiltGroups;

    public long BuiltStates => index.BuiltStates;

    public long PendingStates => index.PendingStates;

    /// <summary>Like the failures, it may quote a grain's key, and so needs the right to read states.</summary>
    public string? Reason =>
        keys is null && index.Failures.Count > 0 ? "A selector fails on some states." : index.Reason;

    public IEnumerable<object> Failures => keys is null ? [] : Describe(index.Failures, keys);

    public bool IsUnique => index.IsUnique;

    public string? WhyNotUnique => index.WhyNotUnique;

    public IEnumerable<object> Duplicates => keys is null ? [] : Describe(index.Duplicates, keys);

    public static IEnumerable<object> Describe(IEnumerable<RaftIndexFinding> findings, GrainKeys keys) =>
        findings.Select(finding => new { Grain = keys.Describe(finding.GrainId), finding.Reason });
}
