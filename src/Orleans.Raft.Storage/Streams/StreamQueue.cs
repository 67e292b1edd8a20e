using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Streams;

/// <summary>One queue of a provider, as any silo sees it.</summary>
internal sealed class StreamQueue
{
    private readonly RowFamily _family;
    private readonly RaftHost _host;
    private readonly QueueLimits _limits;

    public StreamQueue(RowFamily family, RaftHost host, int index, QueueLimits limits)
    {
        (_family, _host, _limits) = (family, host, limits);
        Id = new RaftGroupId(family.Name, index);
        Keys = QueueKeys.Of(index, limits.Queues);
        Local = new LocalQueue(Keys, () => Replica?.Rows);
    }

    /// <summary>Its group.</summary>
    public RaftGroupId Id { get; }

    public QueueKeys Keys { get; }

    /// <summary>Its rows on this silo.</summary>
    public LocalQueue Local { get; }

    /// <summary>This silo's replica, if it has one.</summary>
    public Replica? Replica => _host.TryFind(Id, out var group) ? group.Replica : null;

    public bool IsLedHere => Replica is { IsLeader: true };

    /// <summary>Whether its lag took most of its room at the last read. Valid only while it is led here.</summary>
    public bool IsNearlyFull { get; set; }

    /// <summary>Lets the group decide a command. False if its condition does not hold.</summary>
    /// <exception cref="OutcomeUnknownException">It may have been applied.</exception>
    /// <exception cref="RaftException">It was not applied.</exception>
    public async ValueTask<bool> ProposeAsync(
        QueueCommandKind kind,
        ulong argument,
        ReadOnlyMemory<byte> content,
        CancellationToken cancellationToken
    )
    {
        await _family.RequireOpenAsync(cancellationToken);
        if (
            kind is QueueCommandKind.Append or QueueCommandKind.Relay
            && _host.Opened.Catalog.Current?.FeatureLevel >= FeatureLevels.RisingTokens
        )
        {
            argument = QueueCommand.WithGaps;
        }

        var command = new QueueCommand(kind, _limits, argument, content).For(Keys);
        return (await _family.ProposeAsync(command, cancellationToken)).Verdict is RowVerdict.Done;
    }

    /// <summary>A linearizable read of one row; empty if there is none.</summary>
    public async Task<ReadOnlyMemory<byte>> ReadRowAsync(byte[] key, CancellationToken cancellationToken) =>
        await _family.ReadAsync(RowKey.HashOf(key), [KeyRange.OfKey(key)], cancellationToken) is [var row]
            ? row.Value
            : default;
}
