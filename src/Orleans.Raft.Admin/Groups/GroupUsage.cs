using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>The states of one grain type under one state name.</summary>
internal sealed record StateKindUsage(string Provider, string Type, string Name, long States, long Bytes);

/// <summary>One state that stands out. Its id is a <see cref="StateId"/>.</summary>
internal sealed record StateUsage(string Id, long Bytes = 0, double Writes = 0, double Reads = 0);

/// <summary>What the rows of a group are used for. <see cref="GroupContentCounter"/> adds each row.</summary>
/// <param name="family">The group's family.</param>
/// <param name="hasStates">Whether the family stores grain states.</param>
internal sealed class GroupUsage(string family, bool hasStates)
{
    /// <summary>How many of the busiest and of the largest states are reported.</summary>
    public const int Listed = 10;

    private readonly PriorityQueue<byte[], long> _largest = new();
    private readonly List<StateKindUsage> _kinds = [];
    private readonly Dictionary<string, (long Rows, long Bytes)> _parts = [];

    // The start of the keys of the kind that is being counted. Rows come in the order of their keys.
    private byte[]? _prefix;
    private (long States, long Bytes) _open;

    /// <summary>Rows by purpose: states, cleared, indexes, outbox, or rows for any other.</summary>
    public IReadOnlyDictionary<string, (long Rows, long Bytes)> Parts => _parts;

    public IEnumerable<StateKindUsage> Kinds =>
        _kinds.Count == 0 ? [] : [.. _kinds[..^1], _kinds[^1] with { States = _open.States, Bytes = _open.Bytes }];

    public IEnumerable<StateUsage> Largest =>
        _largest.UnorderedItems.Select(one => new StateUsage($"{new StateId(family, one.Element[1..])}", one.Priority));

    public void Add(StateRow row)
    {
        // A base counts as a part of its record.
        if (hasStates && BaseRow.IsBase(row.Key))
        {
            return;
        }

        var bytes = row.Key.Length + row.Value.Length;
        bytes += hasStates && RecordRow.HasBase(row) ? RecordRow.Decode(row.Value).BaseBytes : 0;
        var part = row.Key[0] switch
        {
            _ when !hasStates => "rows",
            StoredTags.StateRows.Record => RecordRow.Decode(row.Value).Exists ? "states" : "cleared",
            StoredTags.StateRows.IndexEntry or StoredTags.StateRows.IndexDefinition => "indexes",
            StoredTags.StateRows.OutboxHead or StoredTags.StateRows.OutboxEvent => "outbox",
            _ => "rows",
        };
        var before = _parts.GetValueOrDefault(part);
        _parts[part] = (before.Rows + 1, before.Bytes + bytes);
        if (part is "states" && RecordRow.Decode(row.Value) is { Exists: true } record && TryEnterKind(row.Key))
        {
            _open = (_open.States + 1, _open.Bytes + bytes);
            _largest.Enqueue(row.Key, record.StateBytes);
            if (_largest.Count > Listed)
            {
                _largest.Dequeue();
            }
        }
    }

    // False for the provider's own metadata rows.
    private bool TryEnterKind(byte[] rowKey)
    {
        var key = RecordRow.RecordKeyOf(rowKey).Span;
        if (_prefix is not null && key.StartsWith(_prefix))
        {
            return true;
        }

        if (!RecordKey.TryParse(key, out var grain, out var name) || FamilyMetadata.IsMetadata(grain))
        {
            return false;
        }

        if (_kinds.Count > 0)
        {
            _kinds[^1] = _kinds[^1] with { States = _open.States, Bytes = _open.Bytes };
        }

        _kinds.Add(new(family, $"{grain.Type}", name, 0, 0));
        _prefix = RecordKey.Create(new GrainId(grain.Type, default), name);
        _open = default;
        return true;
    }
}
