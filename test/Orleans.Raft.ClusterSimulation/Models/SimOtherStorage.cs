using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// A database outside the cluster, as a grain storage. It reads consistently and checks ETags. Every silo reaches it, also
/// one that is cut off from the others, and a request arrives even if its sender has died. It can also go back
/// in time, fold keys, expire rows, and have another writer.
/// </summary>
internal sealed class SimOtherStorage(World world, bool deletesOnClear) : IGrainStorage
{
    private SortedDictionary<(GrainId Grain, string Name), (object? Value, string ETag)> _rows = [];
    private int _versions;

    /// <summary>Set by a workload for its calls, to tell them from the mirror's.</summary>
    public static AsyncLocal<bool> IsOfGrain { get; } = new();

    /// <summary>The share of calls that fail, before or after their effect.</summary>
    public int FailurePercent { get; set; }

    /// <summary>How many of the next writes fail without an effect.</summary>
    public int FailingWrites { get; set; }

    /// <summary>The share of writes that arrive seconds late.</summary>
    public int LatePercent { get; set; }

    /// <summary>How late the next write arrives; null for the usual.</summary>
    public TimeSpan? NextDelay { get; set; }

    /// <summary>How late the other writes arrive; null for the usual.</summary>
    public TimeSpan? WriteDelay { get; set; }

    /// <summary>How late the next read of a grain's state arrives; null for the usual.</summary>
    public TimeSpan? NextReadDelay { get; set; }

    /// <summary>The longest text of a note that can be written.</summary>
    public int MaxText { get; set; } = int.MaxValue;

    /// <summary>Whether the listing has the rows of cleared states.</summary>
    public bool ListsCleared { get; set; } = true;

    /// <summary>The id under which a grain's rows are stored.</summary>
    public Func<GrainId, GrainId> Fold { get; set; } = static grain => grain;

    /// <summary>The states that a grain's late call has changed after Raft took over.</summary>
    public HashSet<string> Strays { get; } = [];

    /// <summary>Returns what takes the storage back to this moment.</summary>
    public Action TakeSnapshot()
    {
        var saved = _rows.ToDictionary();
        return () => _rows = new(saved);
    }

    /// <summary>Returns what deletes the rows that are not written after this moment.</summary>
    public Action BeginExpiry()
    {
        var saved = _rows.ToList();
        return () => _rows = new(_rows.Except(saved).ToDictionary());
    }

    /// <summary>Writes as a program that knows nothing of the move.</summary>
    public void Overwrite(GrainId grain, string text) =>
        _rows[(Fold(grain), MovingWorkload.Name)] = (new Note { Text = text }, $"{++_versions}");

    public IAsyncEnumerable<RaftStateId> List(RaftMoveContext context, CancellationToken cancellationToken) =>
        _rows
            .Where(row => ListsCleared || row.Value.Value is not null)
            .Select(static row => new RaftStateId(row.Key.Grain, row.Key.Name))
            .ToList()
            .ToAsyncEnumerable();

    public void Delete(string stateName, GrainId grainId) => _rows.Remove((grainId, stateName));

    public void DeleteAll() => _rows.Clear();

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var (value, etag) = await CallAsync(isWrite: false, stateName, () =>
            _rows.GetValueOrDefault((Fold(grainId), stateName))
        );
        grainState.State = value is null ? Activator.CreateInstance<T>() : Clone((T)value);
        (grainState.ETag, grainState.RecordExists) = (etag, value is not null);
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ChangeAsync((Fold(grainId), stateName), grainState, Clone(grainState.State));

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        await ChangeAsync((Fold(grainId), stateName), grainState, value: null);
        grainState.State = Activator.CreateInstance<T>();
    }

    private static T Clone<T>(T value) =>
        SiloServices.Serializer.Deserialize<T>(SiloServices.Serializer.SerializeToArray(value))!;

    private async Task ChangeAsync<T>((GrainId Grain, string Name) key, IGrainState<T> state, object? value)
    {
        if (value is Note note && note.Text.Length > MaxText)
        {
            throw new SinkException();
        }

        if (FailingWrites > 0 && key.Name != NonRaftStorage.MarkerName)
        {
            FailingWrites--;
            throw new SinkException();
        }

        var (expected, isOfGrain) = (state.ETag, IsOfGrain.Value);
        var (isDone, etag) = await CallAsync<(bool, string?)>(isWrite: true, key.Name, () =>
        {
            if (_rows.GetValueOrDefault(key).ETag != expected)
            {
                return (false, null);
            }

            if (isOfGrain && _rows.Values.Any(static row => row.Value is MoveMarker { IsMoved: true }))
            {
                Strays.Add($"{new RaftStateId(key.Grain, key.Name)}");
            }

            // As in ADO.NET, the clear of an absent state leaves no row.
            if (value is null && (deletesOnClear || expected is null))
            {
                _rows.Remove(key);
                return (true, null);
            }

            return (true, (_rows[key] = (value, $"{++_versions}")).Item2);
        });
        (state.ETag, state.RecordExists) = isDone
            ? (etag, value is not null)
            : throw new InconsistentStateException($"{key} does not have the ETag {expected}");
    }

    private async Task<T> CallAsync<T>(bool isWrite, string name, Func<T> apply)
    {
        var (random, fails) = (world.Random, world.Random.Percent(FailurePercent));
        if (!fails || random.Percent(50))
        {
            var delay =
                isWrite && random.Percent(LatePercent)
                    ? random.Between(Millis(500), Seconds(8))
                    : random.Between(Millis(0.2), Millis(4));
            if (name != NonRaftStorage.MarkerName)
            {
                (delay, NextDelay) = isWrite ? (NextDelay ?? WriteDelay ?? delay, null) : (delay, NextDelay);
                (delay, NextReadDelay) = isWrite ? (delay, NextReadDelay) : (NextReadDelay ?? delay, null);
            }

            var call = world.Outside.CallAsync(async () =>
            {
                await world.WaitAsync(delay);
                return apply();
            });
            if (!fails)
            {
                return await call;
            }
        }

        await world.WaitAsync(Millis(2));
        throw new SinkException();
    }
}
