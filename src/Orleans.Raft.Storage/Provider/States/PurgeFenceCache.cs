using System.Collections.Concurrent;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// The fences that a sender has learned from the groups' refusals (docs/safety/states.md#purges). A command that names
/// the current one may create a state whose record was purged.
/// </summary>
internal sealed class PurgeFenceCache
{
    private const int MaxFences = 1 << 16;

    private readonly ConcurrentDictionary<(int Group, ulong Kind), ulong> _fences = new();

    /// <summary>The <see cref="GrainCommand.Fence"/> for a state, as far as its group has told it.</summary>
    public ulong Of(StateLocation location) =>
        _fences.GetValueOrDefault((location.Group.Id.Index, RecordKey.KindOf(location.Key)));

    /// <summary>Remembers what a group has answered with <see cref="GrainResult.Fenced"/>.</summary>
    public void Learn(StateLocation location, ulong fence)
    {
        if (_fences.Count >= MaxFences)
        {
            _fences.Clear();
        }

        _fences[(location.Group.Id.Index, RecordKey.KindOf(location.Key))] = fence;
    }
}
