using System.Numerics;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>A function of a <see cref="Total"/>, and the place of the value that it needs; null for none.</summary>
internal readonly record struct Aggregate<T>(int? Value, Func<Total, T> ResultOf);

/// <summary>The aggregates of one index. Each checks its name and its type before anything is read.</summary>
/// <param name="index">The index's name.</param>
/// <param name="values">Its columns, and then its included values.</param>
/// <remarks>Every method throws <see cref="ArgumentException"/> for a name or a type that does not fit.</remarks>
internal sealed class Aggregates(string index, IReadOnlyList<RaftIndexColumn> values)
{
    public static Aggregate<long> Count { get; } = new(null, static total => total.Entries);

    public Aggregate<T> Sum<T>(string name)
        where T : INumber<T>
    {
        return new(PlaceOfNumber(name, typeof(T)), total =>
        {
            try
            {
                return total.Sum<T>();
            }
            catch (OverflowException exception)
            {
                throw new OverflowException(
                    $"The sum of '{name}' in index '{index}' is {total.SumText}, which does not fit {typeof(T).Name}. "
                        + "Ask for a larger type, or narrow the query.",
                    exception
                );
            }
        });
    }

    public Aggregate<T?> Average<T>(string name)
        where T : struct, IFloatingPoint<T> => new(PlaceOfNumber(name, typeof(T)), static total => total.Average<T>());

    public Aggregate<T?> Extreme<T>(string name, bool isLeast)
        where T : struct
    {
        var place = PlaceOf(name);
        var column = values[place];
        if (column.IsText)
        {
            throw new ArgumentException(
                $"Index '{index}' has no minimum or maximum of the text {name}. Read the first result of a query, or "
                    + "of its Reverse."
            );
        }

        ColumnValues.Require<T>(column);
        return new(place, total =>
        {
            var encoded = isLeast ? total.Least : total.Greatest;
            return encoded.IsEmpty ? null : ColumnValues.As<T>(new IndexKeyReader(encoded).Read(column)!);
        });
    }

    /// <summary>The place of a number, whose sum is to be returned as a type, or as a text if that is null.</summary>
    public int PlaceOfNumber(string name, Type? result)
    {
        var place = PlaceOf(name);
        var column = values[place];
        var wanted = result is null ? ColumnType.Double : ColumnValues.KindOf(result);
        var problem = column.Kind switch
        {
            ColumnType.Integer => null,
            ColumnType.Decimal when wanted is ColumnType.Decimal or ColumnType.Double => null,
            ColumnType.Single or ColumnType.Double when wanted is ColumnType.Single or ColumnType.Double => null,
            ColumnType.Decimal => $"would lose digits as {result?.Name}. Ask for a decimal",
            ColumnType.Single or ColumnType.Double => $"would lose digits as {result?.Name}. Ask for a double",
            _ => "is no number. Name another value, or include a number for it",
        };
        return problem is null ? place : throw new ArgumentException($"Index '{index}': {column} {problem}.");
    }

    private int PlaceOf(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        var found = values.Index().Where(value => value.Item.Name == name).ToList();
        return found.Count == 1
            ? found[0].Index
            : throw new ArgumentException(
                $"Index '{index}' has no single column or included value named '{name}'. It has "
                    + $"{string.Join(", ", values.Select(static value => $"'{value.Name}'"))}. Name one of those, or "
                    + "add the value with Include.",
                nameof(name)
            );
    }
}
