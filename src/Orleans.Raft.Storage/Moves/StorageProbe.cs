using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Text;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Moves;

/// <summary>
/// Finds out for one command what the other storage does with keys and sizes, which its interface does not tell. It writes
/// rows under the marker's name, reads them under the same or a similar id, and clears them.
/// </summary>
internal sealed class StorageProbe(ProviderMove move)
{
    private readonly ConcurrentDictionary<UInt128, UInt128> _owners = new();
    private readonly Lock _gate = new();
    private Task<KeyFolding>? _folding;

    /// <exception cref="RaftException">The storage does not store a marker.</exception>
    public Task<KeyFolding> FindFoldingAsync(CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            return _folding ??= FindAsync();
        }

        async Task<KeyFolding> FindAsync()
        {
            var (id, type) = (move.Other.RowOf("0ab+a/b"), StateClass.Of<MoveMarker>());
            var stored = await StoreAsync(id, type, new MoveMarker(), cancellationToken);
            var folding = new KeyFolding(
                await ExistsAsync(
                    id with
                    {
                        GrainId = GrainId.Create($"{OtherStorage.MarkerName}2", $"{id.GrainId.Key}"),
                    }
                ),
                await ExistsAsync(move.Other.RowOf("AB+a/b")),
                await ExistsAsync(move.Other.RowOf("0ab+a_b"))
            );
            await ClearAsync(id, type, stored, cancellationToken);
            return folding;
        }

        async Task<bool> ExistsAsync(RaftStateId id) =>
            (await move.Other.ReadAsync<MoveMarker>(id, cancellationToken)).RecordExists;
    }

    /// <summary>Requires that a listed key is not a guess. The storage would return the state for a wrong one too.</summary>
    public async Task RequireExactKeyAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var (type, key) = (id.GrainId.Type, $"{id.GrainId.Key}");
        if (
            KeyFolding.All.Blurs(key)
            && !move.Declared.KeyRules.ContainsKey(type)
            && move.Classes.HasStringKeys(type)
            && (await FindFoldingAsync(cancellationToken)).Blurs(key)
        )
        {
            throw new RaftException(
                $"'{move.Other.Name}' does not store such keys exactly. The grain's own key may differ in case, leading zeros "
                    + "or the characters / \\ # ?, and the grain would then start empty. Say how its key follows from the "
                    + $"listed one, with {nameof(RaftMove.WithKeys)}(\"{type}\", key => …)."
            );
        }
    }

    /// <summary>Requires that no state so far would have the same row. A cleared one counts, since it clears the row.</summary>
    public async Task RequireOwnRowAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var (folding, own) = (await FindFoldingAsync(cancellationToken), HashOf(default(KeyFolding).RowOf(id)));
        if (folding != default && _owners.GetOrAdd(HashOf(folding.RowOf(id)), own) != own)
        {
            throw new RaftException(
                $"It would share its row in '{move.Other.Name}' with a state of the same name, whose grain has another type "
                    + "or a similar key. Wrap that storage in one that adds the grain's id to each state's name."
            );
        }

        static UInt128 HashOf(string text) => XxHash128.HashToUInt128(Encoding.UTF8.GetBytes(text));
    }

    /// <summary>Requires that the storage takes a state and returns it.</summary>
    public async Task RequireRoomAsync(StateClass type, object state, CancellationToken cancellationToken)
    {
        // A row that an interrupted command has left can be read only as its class.
        var id = move.Other.RowOf($"size-{MoveETags.HashOf($"{type}")}");
        await ClearAsync(id, type, await StoreAsync(id, type, state, cancellationToken), cancellationToken);
    }

    private async Task<OtherState> StoreAsync(
        RaftStateId id,
        StateClass type,
        object state,
        CancellationToken cancellationToken
    )
    {
        var found = await type.ReadAsync(move.Other, id, cancellationToken);
        return
            await type.TryReplaceAsync(move.Other, id, found, (state, true), cancellationToken) is not null
            && await type.ReadAsync(move.Other, id, cancellationToken) is { Exists: true } stored
            ? stored
            : throw Unstable();
    }

    // A conflict shows that the row has changed while it was being read.
    private async Task ClearAsync(
        RaftStateId id,
        StateClass type,
        OtherState stored,
        CancellationToken cancellationToken
    ) =>
        _ = await type.TryReplaceAsync(move.Other, id, stored, (stored.State, false), cancellationToken)
            ?? throw Unstable();

    private RaftException Unstable() =>
        new(
            $"The grain storage '{move.Other.Name}' does not return a row as it was written. Run one command at a time. A "
                + "move needs a provider that reads consistently, sets RecordExists and checks ETags."
        );
}
