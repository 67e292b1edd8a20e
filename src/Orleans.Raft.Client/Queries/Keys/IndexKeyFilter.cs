using System.Text;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Turns the conditions of a query into ranges of index keys. Each combination of values for the leading columns is a common
/// prefix of some index keys, and each condition on the next column narrows the range within each prefix.
/// </summary>
/// <remarks>Every method throws <see cref="ArgumentException"/> for a condition that the index cannot answer.</remarks>
internal sealed record IndexKeyFilter(string Index, IReadOnlyList<RaftIndexColumn> Columns)
{
    private static readonly Branch[] Unlimited = [new([], IndexKeyRange.All)];

    private static readonly Comparer<Branch> ByStart = Comparer<Branch>.Create(
        static (left, right) => left.Range.From.Span.SequenceCompareTo(right.Range.From.Span)
    );

    /// <summary>The ranges in ascending order. They are not empty, and do not overlap.</summary>
    public IndexKeyRange[] Ranges =>
        Array.ConvertAll(Array.FindAll(Branches, static one => !one.Range.IsEmpty), static one => one.Range);

    /// <summary>
    /// Null if all index keys in the ranges match. Otherwise a bound or a prefix was cut, and this tells from an entry's
    /// whole values whether it matches.
    /// </summary>
    public Func<object?[], bool>? Check { get; private init; }

    /// <summary>The number of leading columns that are fixed.</summary>
    public int Fixed { get; private init; }

    /// <summary>What has led to this filter. <see cref="With"/> repeats it in another process.</summary>
    public IndexCondition[] Conditions { get; private init; } = [];

    /// <summary>Whether no column is left for a further condition.</summary>
    public bool FixesAll => Fixed == Columns.Count;

    /// <summary>The column to which the next condition applies.</summary>
    public RaftIndexColumn Next =>
        Fixed < Columns.Count
            ? Columns[Fixed]
            : throw new ArgumentException(
                $"The query has more conditions than index '{Index}' has columns: {string.Join(", ", Columns)}."
            );

    private Branch[] Branches { get; init; } = Unlimited;

    private bool HasLower { get; init; }

    private bool HasUpper { get; init; }

    public IndexKeyFilter With(IndexCondition condition) =>
        (condition.Kind, condition.Values) switch
        {
            (ConditionKind.In, { Length: <= IndexLimits.MaxRanges } values) => In(values),
            (ConditionKind.AtLeast, [{ } bound]) => Above(bound, inclusive: true),
            (ConditionKind.GreaterThan, [{ } bound]) => Above(bound, inclusive: false),
            (ConditionKind.AtMost, [{ } bound]) => Below(bound, inclusive: true),
            (ConditionKind.LessThan, [{ } bound]) => Below(bound, inclusive: false),
            (ConditionKind.StartsWith, [string prefix]) => StartsWith(prefix),
            _ => throw new ArgumentException(
                $"Index '{Index}': the query has a condition that this silo does not know. Upgrade the silos before "
                    + "the clients."
            ),
        };

    public IndexKeyFilter Equal(object? value) => In([value]);

    public IndexKeyFilter In(IEnumerable<object?> values)
    {
        RequireOpen(!HasLower && !HasUpper);
        var branches = new List<Branch>(Branches.Length);
        var distinct = new List<object?>(capacity: 1);
        foreach (var value in values)
        {
            var before = branches.Count;
            foreach (var branch in Branches)
            {
                var added = new Branch([.. branch.Values, value], IndexKeyRange.OfPrefix(Encode(branch, value, out _)));
                var found = branches.BinarySearch(added, ByStart);
                if (found < 0)
                {
                    branches.Insert(~found, added);
                }
            }

            if (branches.Count > before)
            {
                distinct.Add(value);
            }

            if (branches.Count > IndexLimits.MaxRanges)
            {
                throw new ArgumentException(
                    $"Index '{Index}': with column {Next.Name}, the query has more than {IndexLimits.MaxRanges} "
                        + "combinations of values. Divide them among several queries."
                );
            }
        }

        return this with
        {
            Fixed = Fixed + 1,
            Conditions = [.. Conditions, new(ConditionKind.In, [.. distinct])],
            Branches = [.. branches],
        };
    }

    public IndexKeyFilter Above(object value, bool inclusive)
    {
        RequireOpen(!HasLower);
        var kind = inclusive ? ConditionKind.AtLeast : ConditionKind.GreaterThan;
        return Bounded(value, inclusive, side: 1) with
        {
            HasLower = true,
            Conditions = [.. Conditions, new(kind, [value])],
        };
    }

    public IndexKeyFilter Below(object value, bool inclusive)
    {
        RequireOpen(!HasUpper);
        var kind = inclusive ? ConditionKind.AtMost : ConditionKind.LessThan;
        return Bounded(value, inclusive, side: -1) with
        {
            HasUpper = true,
            Conditions = [.. Conditions, new(kind, [value])],
        };
    }

    public IndexKeyFilter StartsWith(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        RequireOpen(!HasLower && !HasUpper);
        if (!Next.IsText)
        {
            throw new ArgumentException($"Index '{Index}': a prefix needs a column of text, and the next is {Next}.");
        }

        // Without the byte that ends the text.
        var narrowed = Narrowed(
            prefix,
            static (_, bytes, isCut) => IndexKeyRange.OfPrefix(isCut ? bytes : bytes[..^1]),
            static (text, start) => text.AsSpan().StartsWith(start)
        );
        return narrowed with
        {
            HasLower = true,
            HasUpper = true,
            Conditions = [.. Conditions, new(ConditionKind.StartsWith, [prefix])],
        };
    }

    // The side is 1 for the values above the bound, and -1 for those below.
    private IndexKeyFilter Bounded(object value, bool inclusive, int side)
    {
        if (value is null)
        {
            throw new ArgumentNullException(
                nameof(value),
                $"Index '{Index}': a bound for column {Next.Name} is null. Leave the bound out, or use Equal(null)."
            );
        }

        var keepsLater = Next.IsDescending ? side < 0 : side > 0;
        return Narrowed(value, RangeOf, (text, bound) =>
            side * Math.Sign(text.AsSpan().SequenceCompareTo(bound)) >= (inclusive ? 0 : 1)
        );

        IndexKeyRange RangeOf(Branch branch, byte[] bound, bool isCut)
        {
            var equal = IndexKeyRange.OfPrefix(bound);
            var keepsEqual = inclusive || isCut;

            // The first byte of the column tells values from null.
            var present = IndexKeyRange.OfPrefix(bound[..Encode(branch, null, out _).Length]);
            if (keepsLater)
            {
                return present.Intersect(new(keepsEqual ? equal.From : equal.To, IndexKeyRange.All.To));
            }

            return present.Intersect(new(default, keepsEqual ? equal.To : equal.From));
        }
    }

    // The hash of a cut text says nothing about its order. So the range gets the bytes before the hash, and covers all
    // texts that are cut alike.
    private IndexKeyFilter Narrowed(
        object value,
        Func<Branch, byte[], bool, IndexKeyRange> rangeOf,
        Func<byte[], byte[], bool> matches
    )
    {
        var branches = new List<Branch>(Branches.Length);
        var needsCheck = false;
        foreach (var branch in Branches)
        {
            var bytes = Encode(branch, value, out var isCut);
            var range = rangeOf(branch, isCut ? bytes[..^IndexKey.HashBytes] : bytes, isCut);
            branches.Add(branch with { Range = branch.Range.Intersect(range) });
            needsCheck |= isCut;
        }

        var given = needsCheck ? BytesOf(value) : null;
        return this with { Branches = [.. branches], Check = given is null ? Check : Meets };

        bool Meets(object?[] values) =>
            Check?.Invoke(values) is not false && values[Fixed] is { } found && matches(BytesOf(found), given!);
    }

    private byte[] BytesOf(object text) => Encoding.UTF8.GetBytes((string)ColumnValues.Convert(Next, text));

    private byte[] Encode(Branch branch, object? value, out bool isCut)
    {
        try
        {
            return IndexKey.Encode(Columns, [.. branch.Values, value], out isCut);
        }
        catch (ArgumentException exception)
        {
            throw new ArgumentException($"Index '{Index}': {exception.Message}", exception);
        }
    }

    private void RequireOpen(bool isOpen)
    {
        var column = Next;
        if (!isOpen)
        {
            throw new ArgumentException(
                $"Index '{Index}': column {column.Name} is already limited. A query fixes leading columns, and ends with "
                    + "either a prefix or at most one lower and one upper bound."
            );
        }
    }

    /// <summary>One combination of values for the fixed columns, and the index keys that match with it.</summary>
    private sealed record Branch(object?[] Values, IndexKeyRange Range);
}
