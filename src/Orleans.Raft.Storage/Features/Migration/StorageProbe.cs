using System.Collections.Concurrent;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Finds out for one command what the other storage does with keys and sizes, which its interface does not tell. It writes
/// rows under the marker's name, reads them under the same or a similar id, and clears them.
/// </summary>
internal sealed class StorageProbe(ProviderMove move, string user = "command")
{
    private const int MaxAttempts = 3;

    private readonly ConcurrentDictionary<UInt128, UInt128> _owners = new();
    private readonly Lock _gate = new();
    private Task<KeyCollisionKinds>? _folding;

    /// <exception cref="RaftException">The storage does not store a marker.</exception>
    public Task<KeyCollisionKinds> FindFoldingAsync(CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_folding is not { IsFaulted: false, IsCanceled: false })
            {
                _folding = FindAsync();
            }

            return _folding;
        }

        async Task<KeyCollisionKinds> FindAsync()
        {
            var id = move.Other.RowOf($"0ab+a_{user}");
            var type = StateClass.Of<MoveMarker>();
            var stored = await StoreAsync(id, type, new MoveMarker(), cancellationToken);
            var folding = new KeyCollisionKinds(
                await ExistsAsync(
                    id with
                    {
                        GrainId = GrainId.Create($"{NonRaftStorage.MarkerName}2", $"{id.GrainId.Key}"),
                    }
                ),
                await ExistsAsync(move.Other.RowOf($"AB+a_{user}")),
                // A storage that rejects the character does not replace it. In an outage, the clear fails too.
                await TryFindAsync(move.Other.RowOf($"0ab+a/{user}"), cancellationToken) is true
            );
            var ignoresCase = await ExistsAsync(move.Other.RowOf($"0ab+a_{user.ToUpperInvariant()}"));
            var replaces =
                !folding.ReplacesSigns
                && await TryAsync(() => SharesRowAsync($"slash\\{user}", $"slash/{user}"), cancellationToken) is true;
            var dropsZero = folding.ParsesNumbers && await SharesRowAsync($"zero-{user}", $"0+zero-{user}");
            await ClearAsync(id, type, stored, cancellationToken);
            return folding with { ReplacesBackslashes = replaces, DropsZero = dropsZero, IgnoresCase = ignoresCase };
        }

        async Task<bool> SharesRowAsync(string written, string read)
        {
            var id = move.Other.RowOf(written);
            var type = StateClass.Of<MoveMarker>();
            var stored = await StoreAsync(id, type, new MoveMarker(), cancellationToken);
            var shares = await TryFindAsync(move.Other.RowOf(read), cancellationToken) is true;
            await ClearAsync(id, type, stored, cancellationToken);
            return shares;
        }

        async Task<bool> ExistsAsync(RaftStateId id) =>
            (await move.Other.ReadAsync<MoveMarker>(id, cancellationToken)).RecordExists;
    }

    /// <summary>Whether the storage answers at all.</summary>
    public async Task<bool> AnswersAsync(CancellationToken cancellationToken) =>
        await TryFindAsync(move.Other.RowOf(user), cancellationToken) is not null;

    /// <summary>Whether a listed state exists under a key that may be wrong, and lead to its row anyway.</summary>
    public async Task<bool> IsGuessAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken) =>
        move.Classes.IsBlurred(id, KeyCollisionKinds.All)
        && !move.Declared.KeyRules.ContainsKey(id.GrainId.Type)
        && move.Classes.IsBlurred(id, await FindFoldingAsync(cancellationToken))
        && (await type.ReadAsync(move.Other, id, cancellationToken)).Exists;

    /// <summary>Requires that a listed key is not a guess.</summary>
    public async Task RequireExactKeyAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        if (await IsGuessAsync(id, type, cancellationToken))
        {
            throw Inexact(id);
        }
    }

    public RaftException Inexact(RaftStateId id) =>
        new(
            $"'{move.Other.Name}' does not store such keys exactly. The grain's own key may differ in case, leading zeros, "
                + "a leading 0+ or the characters / \\ # ?, and the grain would then start empty. Say how its key follows "
                + $"from the listed one, with {nameof(RaftMove.WithKeys)}(\"{id.GrainId.Type}\", key => …)."
        );

    /// <summary>Requires that no state so far would have the same row. A cleared one counts, since it clears the row.</summary>
    public async Task RequireOwnRowAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        if (IsSecondOfRow(id, await FindFoldingAsync(cancellationToken)))
        {
            throw new RaftException($"It {SharedRow(id)}");
        }
    }

    /// <summary>Whether a state that was passed earlier has another id, and the same row.</summary>
    public bool IsSecondOfRow(RaftStateId id, KeyCollisionKinds folding)
    {
        var own = default(KeyCollisionKinds).HashOf(id);
        return folding != default && _owners.GetOrAdd(folding.HashOf(id), own) != own;
    }

    /// <summary>What is wrong with such a state, as the rest of a sentence, and the remedy.</summary>
    public string SharedRow(RaftStateId id) =>
        $"would share its row in '{move.Other.Name}' with a state of the same name, whose grain has another type or a "
        + "similar key. "
        + (
            move.Declared.IsOutward
                ? "Wrap that storage in one that adds the grain's id to each state's name."
                : $"Give the row one owner with {nameof(RaftMove.WithOwners)}(\"{id.GrainId.Type}\", "
                    + $"\"{id.StateName}\", grain => …)."
        );

    /// <summary>Requires that the storage takes a state and returns it.</summary>
    public async Task RequireRoomAsync(StateClass type, object state, CancellationToken cancellationToken)
    {
        // A row that an interrupted command has left can be read only as its class.
        var id = move.Other.RowOf($"size-{MoveETags.HashOf($"{type}")}");
        await ClearAsync(id, type, await StoreAsync(id, type, state, cancellationToken), cancellationToken);
    }

    private Task<bool?> TryFindAsync(RaftStateId id, CancellationToken cancellationToken) =>
        TryAsync(
            async () => (await move.Other.ReadAsync<MoveMarker>(id, cancellationToken)).RecordExists,
            cancellationToken
        );

    // Null if each attempt fails.
    private async Task<bool?> TryAsync(Func<Task<bool>> test, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await test();
            }
            catch (RaftUnavailableException)
            {
                if (attempt == MaxAttempts)
                {
                    return null;
                }
            }

            await Task.Delay(TimeSpan.FromMilliseconds(250), move.Time, cancellationToken);
        }
    }

    private async Task<NonRaftState> StoreAsync(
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
        NonRaftState stored,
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
