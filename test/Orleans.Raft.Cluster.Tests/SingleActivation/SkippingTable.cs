using System.Reflection;
using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>A membership table whose silo misses versions.</summary>
public class SkippingTable : DispatchProxy
{
    private volatile Func<int, bool> _isHidden = static _ => false;

    public IMembershipTable Table { get; set; } = null!;

    /// <summary>The answer to the write that makes the silo active is lost, and the table changes once more.</summary>
    public bool SkipsOwnStart { get; set; }

    /// <summary>Reads wait while the table has such a version.</summary>
    public void Hide(Func<int, bool> isHidden) => _isHidden = isHidden;

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        (targetMethod!.Name, args) switch
        {
            (nameof(Table.ReadAllAsync), [CancellationToken token]) => Until.AsyncTrue(
                () => Table.ReadAllAsync(token),
                data => !_isHidden(data.Version.Version)
            ),
            (nameof(Table.UpdateRowAsync), [MembershipEntry { Status: SiloStatus.Active } entry, ..])
                when SkipsOwnStart => SkipAsync(entry),
            _ => targetMethod.Invoke(Table, args),
        };

    private async Task<bool> SkipAsync(MembershipEntry entry)
    {
        SkipsOwnStart = false;
        var skipped = (await Table.ReadAllAsync(CancellationToken.None)).Version.Version + 1;
        Hide(version => version == skipped);
        while (await Table.ReadAllAsync(CancellationToken.None) is var data && data.Version.Version <= skipped)
        {
            await Table.UpdateRowAsync(
                entry,
                data.TryGet(entry.SiloAddress)!.Item2,
                data.Version.Next(),
                CancellationToken.None
            );
        }

        return false;
    }
}
