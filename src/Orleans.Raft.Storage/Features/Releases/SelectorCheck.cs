using System.Globalization;
using System.IO.Hashing;
using System.Reflection;
using System.Text;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Finds the indexes whose selectors give other values than their entries have (docs/safety/indexes.md#selectors).
/// </summary>
/// <remarks>
/// Two functions can't be compared, but their code can. So the history has a hash of the code that has filled each
/// index. Other code may still give the same values, as after a member was renamed. It is then run on all stored
/// states. The old silos write on after that, perhaps a state on which the two differ. So the history keeps both
/// hashes, and the silo that ends the deployment compares once more, and builds the index again if need be.
/// </remarks>
internal sealed class SelectorCheck(
    LocalIndexes indexes,
    IndexGroups groups,
    StateSerializers serializers,
    IRaftIndexManagement management,
    Action<LocalIndex> onSearch
)
{
    private const int PageStates = 512;

    private readonly HashSet<(ulong Index, bool IsAlone)> _verified = [];

    /// <summary>Each index, as its id and the hash of its code.</summary>
    public Dictionary<LocalIndex, string> Codes =>
        field ??= indexes
            .All.Where(static one => !one.Stored.IsOfWriteTime)
            .ToDictionary(
                static one => one,
                static one => $"{one.Id:x16} {HashOf(one.Declared.Declaration.Selectors):x8}"
            );

    /// <summary>Whether a history has only other code for one of the indexes.</summary>
    public bool HasChanged(ReleaseHistory history) =>
        history.Selectors is { } known && Codes.Values.Except(known).Any(code => OthersThan(code, known) is not []);

    /// <summary>Runs the selectors on the stored states if other code may have filled their index.</summary>
    /// <param name="check">Gets the refusals.</param>
    /// <param name="isRunning">Whether the release has passed this check before, and has not been replaced.</param>
    /// <param name="inUse">The hashes of the code that the other silos run.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    public async Task CheckAsync(
        ReleaseCheck check,
        bool isRunning,
        string[] inUse,
        CancellationToken cancellationToken
    )
    {
        var known = check.History.Selectors ?? [];
        var next = known.ToList();
        foreach (var (index, code) in Codes)
        {
            var others = OthersThan(code, known);
            var isAlone = !others.Any(inUse.Contains);
            var isNew = !isRunning && !known.Contains(code);
            var isDue = (isNew || (isAlone && others is not [])) && !_verified.Contains((index.Id, isAlone));
            if (isDue && await FindStaleAsync(index, isFirst: others is [], cancellationToken) is { } grain)
            {
                if (isNew)
                {
                    check.Refusals.Add(Explain(index, grain));
                    return;
                }

                await management.RebuildAsync(index.Stored.Name, index.Stored.Version, cancellationToken);
                check.Remarks.Add(
                    $"Index {index} is built again, because the previous release has given grain {grain} other entries."
                );
            }

            _verified.Add((index.Id, isAlone));
            next = [.. next.Union([code]).Except(isAlone ? others : [])];
        }

        check.History = next.SequenceEqual(known) ? check.History : check.History with { Selectors = [.. next] };
    }

    private static string[] OthersThan(string code, string[] known) =>
        Array.FindAll(known, one => one != code && one.Split(' ')[0] == code.Split(' ')[0]);

    private static string Explain(LocalIndex index, GrainId grain) =>
        $"The selectors of index {index} give other values for grain {grain} than its entries have, so queries "
        + $"would miss states.{Environment.NewLine}"
        + $"  - If a selector was changed, raise the version with .Version({index.Stored.Version + 1}), which "
        + $"builds the index again.{Environment.NewLine}"
        + "  - If it was not, make it depend on nothing but the state, and raise the version too.";

    private static uint HashOf(IEnumerable<Delegate> selectors)
    {
        var text = new StringBuilder();
        var seen = new HashSet<object>(ReferenceEqualityComparer.Instance);
        for (var open = new Queue<Delegate>(selectors); open.TryDequeue(out var next); )
        {
            foreach (var (code, operand) in seen.Add(next) ? MethodCode.Reached(next.Method) : [])
            {
                // The compiler numbers lambdas by their places in the source.
                var value =
                    operand is FieldInfo field && (field.IsStatic || field.DeclaringType!.IsInstanceOfType(next.Target))
                        ? field.GetValue(next.Target)
                        : null;
                text.Append(code.Value)
                    .Append(
                        operand switch
                        {
                            MemberInfo member => member.Name.StartsWith('<')
                                ? string.Concat(member.Name.Where(char.IsLetter))
                                : member.Name,
                            byte[] bytes => Convert.ToHexString(bytes),
                            _ => operand,
                        }
                    )
                    .Append(
                        value is IConvertible or IFormattable
                            ? Convert.ToString(value, CultureInfo.InvariantCulture)
                            : ""
                    );
                if (
                    value is Delegate captured
                    && operand is FieldInfo { IsStatic: false } or FieldInfo { IsInitOnly: true }
                )
                {
                    open.Enqueue(captured);
                }
            }
        }

        return XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(text.ToString()));
    }

    // An index without a recorded hash is new, or from 0.6.0. Nothing says that its code has changed, so a group
    // without a majority must not keep the silo from serving the others.
    private async Task<GrainId?> FindStaleAsync(LocalIndex index, bool isFirst, CancellationToken cancellationToken)
    {
        try
        {
            return await FindStaleAsync(index, cancellationToken);
        }
        catch (RaftException) when (isFirst)
        {
            return null;
        }
    }

    // A state that a selector fails on stops the index's queries by itself, and one that is pending has no entries yet.
    private async Task<GrainId?> FindStaleAsync(LocalIndex index, CancellationToken cancellationToken)
    {
        var read = new IndexRead(IndexReadKind.States, index.Id, MaxRows: PageStates, Flags: IndexReadFlags.Payloads);
        var owners = await groups.OwnersAsync(cancellationToken);
        var listing = new SlotListing<IndexedRecord>(
            owners,
            from => read.From(from).Encode(),
            static (group, bytes) =>
                IndexPage.Decode(group, bytes) is var page && page.Result is IndexReadResult.Done
                    ? new(page.Records, page.Next, page.Next.IsEmpty)
                    : new([], default, true),
            static state => state.Position
        );
        var count = 0;
        foreach (var (_, slots) in owners.PartsOf(SlotMap.All))
        {
            await foreach (var (_, (key, record, _)) in listing.ReadAsync(slots, default, cancellationToken))
            {
                if (++count == PageStates)
                {
                    onSearch(index);
                }

                var grain = IndexGroups.GrainOf(index.Stored, key.Span);
                if (
                    StateIndexKeys.Find(record.IndexKeys, index.Id) is { IsPending: false } stored
                    && !stored.Is(IndexKeyList.Failed)
                    && record.Open(out var plain) is null
                    && !plain.Serializer.IsNone
                    && index.Evaluate(
                        new RaftStateRecord(
                            grain,
                            index.Declared.StateName,
                            plain.Serializer,
                            plain.Bytes,
                            "",
                            serializers
                        )
                    )
                        is (var now, null)
                    && !stored.Is(now)
                )
                {
                    return grain;
                }
            }
        }

        return null;
    }
}
