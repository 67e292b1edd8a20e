using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Finds the changes by which one stored state is affected.</summary>
/// <param name="contract">Takes the state's payload apart.</param>
/// <param name="typed">Reads and writes it with this release's class.</param>
internal sealed class PayloadCheck(Contract contract, TypedSerializer typed)
{
    /// <summary>Visits each value of a payload that a comparison knows, with each change that may concern it.</summary>
    public static List<(Change Change, StoredValue? Value)> Walk(
        LayoutComparison comparison,
        StoredValue root,
        Action<MemberPair, StoredValue>? onDropped = null
    )
    {
        var found = new List<(Change, StoredValue?)>();
        var seen = new HashSet<(StoredValue, TypePair)>();
        var open = new Queue<(StoredValue, TypePair)>([(root, comparison.Root)]);
        while (open.TryDequeue(out var next))
        {
            var value = next.Item1;
            var pair = next.Item2.For(next.Item1);
            if (value.IsNull || (value.Resolved.Parts is not null && !seen.Add((value.Resolved, pair))))
            {
                continue;
            }

            found.AddRange(pair.Changes.Select(one => (one, (StoredValue?)value.Resolved)));
            if (value.Resolved.TypeName is { } name && next.Item2.Written.Form is TypeLayout.Any or TypeLayout.Object)
            {
                found.AddRange(comparison.InArgumentsOf(name).Select(one => (one, (StoredValue?)value.Resolved)));
            }

            // A collection in a member of the type object has no layout, but its elements may name their classes.
            foreach (var part in pair.Written.Form is TypeLayout.Any ? value.Resolved.Parts ?? [] : [])
            {
                open.Enqueue((part, pair));
            }

            foreach (var member in pair.Members)
            {
                var isStored = false;
                foreach (var part in value.Get(member.Written.Key))
                {
                    isStored = true;
                    found.AddRange(member.Changes.Select(one => (one, (StoredValue?)part)));
                    if (member.Type is { } type)
                    {
                        open.Enqueue((part, type));
                    }
                    else
                    {
                        onDropped?.Invoke(member, part);
                    }
                }

                if (!isStored && member.Written.OmitsDefault)
                {
                    var ofType = member.Written.CanBeNull ? [] : member.Type?.Changes ?? [];
                    found.AddRange(member.Changes.Concat(ofType).Select(static one => (one, default(StoredValue))));
                }
            }
        }

        return found;
    }

    /// <summary>Those of some changes by which a payload is affected.</summary>
    public IEnumerable<Change> FindAffecting(
        LayoutComparison comparison,
        Func<Change, bool> counts,
        ReadOnlyMemory<byte> payload
    )
    {
        if (!comparison.Changes.Any(counts))
        {
            return [];
        }

        if (TryParse(payload) is not { } root)
        {
            return comparison.Changes.Where(counts);
        }

        var met = Walk(comparison, root).Where(one => counts(one.Change)).ToList();
        var concerned = met.Where(static one => one.Change.Concerns(one.Value))
            .ToLookup(static one => one.Change, static one => one.Value);
        var certain = concerned
            .Select(static one => one.Key)
            .Where(static one => one.Evidence is Evidence.Value)
            .ToList();
        if (certain.Count > 0)
        {
            return certain;
        }

        object? state;
        try
        {
            state = met is [] ? null : typed.Read(payload.ToArray());
        }
        catch (Exception)
        {
            // The error is the evidence. Even a zero may be unreadable as another type.
            return concerned.Count > 0
                ? concerned.Select(static one => one.Key)
                : met.Select(static one => one.Change).Distinct();
        }

        var doubtful = concerned
            .Where(static one => one.Key.Evidence is Evidence.Rewriting or Evidence.Sharing)
            .ToList();
        if (doubtful is [])
        {
            return [];
        }

        var again = TryRewrite(state);
        var after = (again is null ? [] : Walk(comparison, again)).ToLookup(
            static one => one.Change,
            static one => one.Value
        );
        return doubtful
            .Where(one =>
                again is null
                || (
                    one.Key.Evidence is Evidence.Sharing
                        ? !AreReferencesKept(root, one!, again)
                        : !ContentsOf(one).SequenceEqual(ContentsOf(after[one.Key]))
                )
            )
            .Select(static one => one.Key);

        static IEnumerable<string> ContentsOf(IEnumerable<StoredValue?> values) =>
            values.Select(static one => one?.Content ?? "").Where(static one => one is not "");
    }

    // Each member that has referred to a dropped object must have got its content, and all of them the same object.
    private static bool AreReferencesKept(StoredValue root, IEnumerable<StoredValue> dropped, StoredValue again)
    {
        var gone = dropped.SelectMany(static one => one.All()).ToHashSet();
        var references = root.All()
            .Where(one => !gone.Contains(one) && one.Target is { Parts: not null } target && gone.Contains(target))
            .ToList();
        var kept = again
            .All()
            .Where(static one => !one.IsNull)
            .CountBy(static one => (one.Key, one.Content))
            .ToDictionary();
        var shared = again
            .All()
            .Where(static one => one.Target is not null)
            .CountBy(static one => one.Content)
            .ToDictionary();
        return references
                .CountBy(static one => (one.Key, one.Content))
                .All(one => kept.GetValueOrDefault(one.Key) >= one.Value)
            && references
                .CountBy(static one => one.Target!)
                .All(one => shared.GetValueOrDefault(one.Key.Content) >= one.Value - 1);
    }

    private StoredValue? TryRewrite(object? state)
    {
        try
        {
            return contract.Parse(typed.Write(state));
        }
        catch (Exception)
        {
            // What can't be written again counts as lost.
            return null;
        }
    }

    private StoredValue? TryParse(ReadOnlyMemory<byte> payload)
    {
        try
        {
            return contract.Parse(payload);
        }
        catch (Exception)
        {
            // Nothing shows that such a payload is not affected.
            return null;
        }
    }
}
