using System.Collections.Concurrent;
using System.Text;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Releases;

/// <summary>What a comparison has found. If it is nothing, all entries are those of this silo's selectors.</summary>
/// <param name="Different">A grain that has other entries.</param>
/// <param name="Incomplete">Why some states can't be compared yet.</param>
/// <param name="LacksWitness">Whether a group has no witness, and the comparison was not to define one.</param>
internal sealed record Compared(GrainId? Different = null, string? Incomplete = null, bool LacksWitness = false)
{
    public static Compared Same { get; } = new();
}

/// <summary>
/// Compares an index with this silo's selectors again and again, and reads only the states that other code has written
/// in between (docs/safety/indexes.md#selectors).
/// </summary>
/// <remarks>
/// <para>
/// A write that has no index keys for one of the group's indexes makes its state pending in that index. So a second
/// index on the same states, which no other code declares, lists the states that other code has written since it was
/// defined. That is a <b>witness</b>. It is never built.
/// </para>
/// <para>
/// After defining it, a silo compares all states of the group once. From then on, each state either has the index keys
/// that these selectors give, or is pending in the witness. A comparison reads the pending ones, and takes those that
/// agree off the list, by giving the version that it has read an empty list of index keys. The writes of silos with this
/// code bring that empty list along. A state that is pending in the real index has not agreed yet.
/// </para>
/// <para>
/// The progress of the first pass is in the witness's cursor, so all silos with this code share it, and it is lost
/// whenever the group starts the witness again, as after a split. The cursor also names the build of the real index and
/// the last recovery, since both change index keys without a write. A witness that no longer fits is replaced by one
/// with another id: a record may still say that it is pending in the old one, and would then get no entry.
/// </para>
/// </remarks>
/// <param name="index">The real index.</param>
/// <param name="code">Its id and the hash of its selectors.</param>
/// <param name="groups">The provider's groups.</param>
/// <param name="keys">Compares single states.</param>
internal sealed class WitnessIndex(LocalIndex index, string code, IndexGroups groups, StoredKeys keys)
{
    private const int PendingPerCommand = 256;
    private const int Parallelism = 64;

    // So many witnesses of each index fit into a write beside the largest index keys.
    private const int MaxPerWrite = 4;

    // A comparison needs three or four steps in a group, unless others keep replacing the witness.
    private const int MaxSteps = 8;

    // What follows the stamp in a cursor. The first is followed by the key of the next grain.
    private const byte Passing = 0;
    private const byte Passed = 1;

    // A state that stays on the list is only compared again, so no query has to fail if a group takes no commands.
    private static readonly TimeSpan ResolveLimit = TimeSpan.FromMilliseconds(250);

    private static readonly IndexRead Definitions = new(IndexReadKind.Definitions);

    // What the shapes of this code's witnesses begin with. The first byte is that of a plain index.
    private readonly byte[] _shape = [0, .. Encoding.UTF8.GetBytes(code)];

    /// <summary>Whether a comparison may have work. It wakes no group.</summary>
    public async Task<bool> HasWorkAsync(CancellationToken cancellationToken)
    {
        var hasWork = false;
        await groups.AskAllAsync(LookAsync, cancellationToken);
        return hasWork;

        async Task<IndexPage> LookAsync(IRaftGroup group)
        {
            var page = await IndexGroups.ReadAsync(group, Definitions, cancellationToken, RaftReadOptions.Local);
            var own = OwnIn(page);
            var isIdle = StampOf(page) is { } stamp
                ? own is [var only] && Fits(only, stamp) && HasPassed(only, stamp) && await IsEmptyAsync(group, only)
                : own is [];
            if (!isIdle)
            {
                hasWork = true;
            }

            return page;
        }

        async Task<bool> IsEmptyAsync(IRaftGroup group, StoredIndex witness) =>
            (
                await IndexGroups.ReadAsync(group, PendingIn(witness, 1), cancellationToken, RaftReadOptions.Local)
            ).Records
                is [];
    }

    /// <summary>Compares all that was stored before the call.</summary>
    /// <param name="mayDefine">Whether a group that has no witness gets one, and so has all its states read.</param>
    /// <param name="cancellationToken">Ends the comparison. The next one continues it.</param>
    public async Task<Compared> CompareAsync(bool mayDefine, CancellationToken cancellationToken)
    {
        // Groups share an id, so that writes name few witnesses. But none of them may be given it twice.
        var shared = NewWitness();
        var parts = (await groups.OwnersAsync(cancellationToken)).PartsOf(SlotMap.All);
        var unused = new ConcurrentDictionary<RaftGroupId, StoredIndex>(
            parts.Select(part => KeyValuePair.Create(part.Group.Id, shared))
        );
        var found = new ConcurrentQueue<Compared>();
        var answers = await groups.AskAllAsync(AskAsync, cancellationToken);
        var ids = answers.SelectMany(one => OwnIn(one.Page)).Select(static one => one.Id);
        index.Witnesses = [.. ids.Distinct().Take(MaxPerWrite)];
        return found.FirstOrDefault(static one => one.Different is not null)
            ?? found.FirstOrDefault(static one => one.LacksWitness)
            ?? found.FirstOrDefault(static one => one.Incomplete is not null)
            ?? Compared.Same;

        async Task<IndexPage> AskAsync(IRaftGroup group)
        {
            var (page, compared) = await CompareAsync(group, mayDefine ? Next : null, cancellationToken);
            found.Enqueue(compared);
            return page;

            StoredIndex Next() => unused.TryRemove(group.Id, out var first) ? first : NewWitness();
        }
    }

    /// <summary>Drops the witnesses of this code, or of any.</summary>
    public Task DropAsync(bool ofAnyCode, RaftReadOptions options, CancellationToken cancellationToken)
    {
        index.Witnesses = [];
        return groups.AskAllAsync(
            group => IndexGroups.DropAllAsync(group, ofAnyCode ? IsAny : IsOwn, cancellationToken, options),
            cancellationToken
        );

        bool IsAny(StoredIndex other) => other.IsWitnessOf(index.Stored);
    }

    private static IndexRead PendingIn(StoredIndex witness, int most) =>
        new(IndexReadKind.Entries, witness.Id, IndexRowKeys.Pending, most, Flags: IndexReadFlags.PositionsOnly);

    private static bool Fits(StoredIndex witness, byte[] stamp) =>
        witness.Stage is IndexStage.Building && (witness.Cursor.IsEmpty || witness.Cursor.Span.StartsWith(stamp));

    private static bool HasPassed(StoredIndex witness, byte[] stamp) =>
        witness.Cursor.Span.SequenceEqual([.. stamp, Passed]);

    private bool IsOwn(StoredIndex other) => other.IsWitnessOf(index.Stored) && other.Shape.StartsWith(_shape);

    // In the order of their ids, so that silos which have each defined one agree on the first.
    private StoredIndex[] OwnIn(IndexPage definitions) => [.. definitions.Indexes.Where(IsOwn)];

    private StoredIndex NewWitness()
    {
        var unique = new byte[sizeof(ulong)];
        Platform.Current.Random.NextBytes(unique);
        return new(index.Stored.States, index.Stored.WitnessName, index.Stored.Version, [.. _shape, .. unique])
        {
            Columns = index.Stored.Columns,
        };
    }

    // Null unless the real index is ready. The zero keeps the cursor before the keys of grains.
    private byte[]? StampOf(IndexPage definitions) =>
        definitions.Indexes.FirstOrDefault(one => one.Id == index.Id) is { Stage: IndexStage.Ready } real
            ? [0, .. Encoding.UTF8.GetBytes($"{real.Walked:x16}{groups.RecoveredAt:x16}")]
            : null;

    // Each step begins with the definitions. So the last one shows that the witness has lasted while it was read.
    private async Task<(IndexPage Definitions, Compared Found)> CompareAsync(
        IRaftGroup group,
        Func<StoredIndex>? next,
        CancellationToken cancellationToken
    )
    {
        var emptied = default(ulong?);
        for (var steps = 0; ; steps++)
        {
            var page = await IndexGroups.ReadAsync(group, Definitions, cancellationToken);
            var stamp = StampOf(page);
            var own = OwnIn(page);
            var witness = stamp is null ? null : Array.Find(own, one => Fits(one, stamp));
            foreach (var other in own.Where(one => one.Id != witness?.Id))
            {
                await IndexGroups.DropAsync(group, other, cancellationToken);
            }

            var found = Compared.Same;
            if (page.Result is IndexReadResult.NotOwned || (witness is not null && witness.Id == emptied))
            {
                return (page, found);
            }
            else if (stamp is null || steps == MaxSteps)
            {
                found = new(Incomplete: $"it is being built in group {group.Id}");
            }
            else if (witness is null)
            {
                found = next is null ? new(LacksWitness: true) : await DefineAsync(group, next(), cancellationToken);
            }
            else if (!HasPassed(witness, stamp))
            {
                found = await PassAsync(group, witness, stamp, cancellationToken);
            }
            else
            {
                found = await EmptyAsync(group, witness, cancellationToken);
                emptied = witness.Id;
            }

            if (found != Compared.Same)
            {
                return (page, found);
            }
        }
    }

    private static async Task<Compared> DefineAsync(
        IRaftGroup group,
        StoredIndex witness,
        CancellationToken cancellationToken
    )
    {
        await IndexGroups.ProposeAsync(
            group,
            new(IndexCommandKind.Define, witness.Id, witness.Encode()),
            cancellationToken
        );
        return Compared.Same;
    }

    // The first pass. It stays before a state that does not agree, unless that one is only pending, and on the list.
    private async Task<Compared> PassAsync(
        IRaftGroup group,
        StoredIndex? witness,
        byte[] stamp,
        CancellationToken cancellationToken
    )
    {
        while (witness is not null && Fits(witness, stamp) && !HasPassed(witness, stamp))
        {
            var from = witness.Cursor.IsEmpty ? default : witness.Cursor[(stamp.Length + 1)..];
            var page = await IndexGroups.ReadAsync(group, keys.PageAt(from), cancellationToken);
            if (page.Result is not IndexReadResult.Done)
            {
                break;
            }

            foreach (var state in page.Records)
            {
                switch (keys.Match(state))
                {
                    case KeyMatch.Different:
                        return new(Different: keys.GrainOf(state));
                    case KeyMatch.Pending
                        when StateIndexKeys.Find(state.Record.IndexKeys, witness.Id) is not { IsPending: true }:
                        return new(Incomplete: $"grain {keys.GrainOf(state)} lacks its entries");
                    default:
                        break;
                }
            }

            // A walk moves the cursor only from where it is. Any state between the two would merely become pending.
            byte[] cursor = page.Next.IsEmpty ? [.. stamp, Passed] : [.. stamp, Passing, .. page.Next.Span];
            var walk = new IndexCommand(IndexCommandKind.Walk, witness.Id) { Range = new(witness.Cursor, cursor) };
            witness = (await IndexGroups.ProposeAsync(group, walk, cancellationToken)).Index;
        }

        return Compared.Same;
    }

    // Compares the states that are pending in the witness.
    private async Task<Compared> EmptyAsync(IRaftGroup group, StoredIndex witness, CancellationToken cancellationToken)
    {
        for (var read = PendingIn(witness, PendingPerCommand); ; )
        {
            var page = await IndexGroups.ReadAsync(group, read, cancellationToken);
            var states = new List<(IndexedRecord State, KeyMatch Match)>();
            foreach (var some in page.Records.Chunk(Parallelism))
            {
                states.AddRange((await Task.WhenAll(some.Select(ReadAsync))).SelectMany(static one => one));
            }

            ComputedIndexKeys[] agreed =
            [
                .. from one in states
                where one.Match is KeyMatch.Same
                select new ComputedIndexKeys(one.State.Position, one.State.Record.Version, default),
            ];
            if (agreed is not [])
            {
                var resolve = new IndexCommand(IndexCommandKind.Resolve, witness.Id) { States = agreed };
                var resolving = IndexGroups.ProposeAsync(group, resolve, cancellationToken);
                resolving.Ignore();
                await resolving.CompletesWithinAsync(ResolveLimit, groups.Budget.Time, cancellationToken);
            }

            if (states.FindIndex(static one => one.Match is KeyMatch.Different) is >= 0 and var at)
            {
                return new(Different: keys.GrainOf(states[at].State));
            }

            if (page.Next.IsEmpty)
            {
                return Compared.Same;
            }

            read = read.From(page.Next);
        }

        // An entry comes without the record's index keys. The state may have been cleared, or moved by a split.
        async Task<(IndexedRecord, KeyMatch)[]> ReadAsync(IndexedRecord entry)
        {
            var grainKey = IndexRowKeys.GrainKeyOf(entry.Position);
            var one = await IndexGroups.ReadAsync(group, keys.PageAt(grainKey) with { MaxRows = 1 }, cancellationToken);
            return one.Records is [var state] && state.Position.Span.SequenceEqual(grainKey.Span)
                ? [(new(grainKey, new() { Version = state.Record.Version }), keys.Match(state))]
                : [];
        }
    }
}
