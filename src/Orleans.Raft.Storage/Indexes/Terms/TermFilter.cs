using System.Collections.Immutable;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Turns the conditions of a query into one range of terms. Equal values for leading columns are a common prefix of the
/// terms, and each condition on the next column narrows the range within that prefix.
/// </summary>
/// <remarks>Every method throws <see cref="ArgumentException"/> for a condition that the index cannot answer.</remarks>
internal sealed record TermFilter(string Index, IReadOnlyList<RaftIndexColumn> Columns)
{
    public TermRange Range { get; private init; } = TermRange.All;

    /// <summary>The column to which the next condition applies.</summary>
    public RaftIndexColumn Next =>
        Fixed.Length < Columns.Count
            ? Columns[Fixed.Length]
            : throw new ArgumentException(
                $"The query has more conditions than index '{Index}' has columns: {string.Join(", ", Columns)}."
            );

    private ImmutableArray<object?> Fixed { get; init; } = [];

    private bool HasLower { get; init; }

    private bool HasUpper { get; init; }

    public TermFilter Equal(object? value)
    {
        RequireOpen(!HasLower && !HasUpper);
        return this with { Fixed = Fixed.Add(value), Range = TermRange.OfPrefix(Encode(value)) };
    }

    public TermFilter Above(object value, bool inclusive)
    {
        RequireOpen(!HasLower);
        return this with { HasLower = true, Range = Bounded(value, inclusive, keepsLater: !Next.IsDescending) };
    }

    public TermFilter Below(object value, bool inclusive)
    {
        RequireOpen(!HasUpper);
        return this with { HasUpper = true, Range = Bounded(value, inclusive, keepsLater: Next.IsDescending) };
    }

    public TermFilter StartsWith(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        RequireOpen(!HasLower && !HasUpper);
        return Next.Kind == ColumnType.Text
            ? this with
            {
                HasLower = true,
                HasUpper = true,

                // Without the byte that ends the text.
                Range = TermRange.OfPrefix(Encode(prefix)[..^1]),
            }
            : throw new ArgumentException($"Index '{Index}': a prefix needs a column of text, and the next is {Next}.");
    }

    private TermRange Bounded(object value, bool inclusive, bool keepsLater)
    {
        if (value is null)
        {
            throw new ArgumentNullException(
                nameof(value),
                $"Index '{Index}': a bound for column {Next.Name} is null. Leave the bound out, or use Equal(null)."
            );
        }

        var bound = Encode(value);
        var (equal, all) = (TermRange.OfPrefix(bound), TermRange.All);

        // The first byte of the column tells values from null.
        var present = TermRange.OfPrefix(bound[..Encode(null).Length]);
        var side = keepsLater
            ? all with
            {
                From = inclusive ? equal.From : equal.To,
            }
            : all with
            {
                To = inclusive ? equal.To : equal.From,
            };
        return Range.Intersect(present).Intersect(side);
    }

    private byte[] Encode(object? value)
    {
        try
        {
            return Term.Encode(Columns, [.. Fixed, value]);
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
}
