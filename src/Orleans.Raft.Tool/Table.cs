using System.Globalization;

namespace Orleans.Raft.Tool;

/// <summary>A text table: numbers are right-aligned, everything else is left-aligned.</summary>
internal static class Table
{
    /// <summary>Writes a line for each row below the columns' titles; nothing where there is no row.</summary>
    public static void Write<T>(
        TextWriter output,
        IReadOnlyList<T> rows,
        params (string Title, Func<T, object> Cell)[] columns
    )
    {
        if (rows.Count == 0)
        {
            return;
        }

        var texts = Array.ConvertAll(columns, column => Align(column.Title, [.. rows.Select(column.Cell)]));
        output.WriteLine();
        for (var line = 0; line <= rows.Count; line++)
        {
            output.WriteLine(string.Join("  ", texts.Select(column => column[line])).TrimEnd());
        }

        output.WriteLine();
    }

    // A column's title and cells, all of one width.
    private static string[] Align(string title, object[] cells)
    {
        var isNumber = cells[0] is int or long;
        var format = isNumber ? "{0:N0}" : "{0}";
        string[] texts = [title, .. cells.Select(cell => string.Format(CultureInfo.InvariantCulture, format, cell))];
        var width = texts.Max(static text => text.Length);
        return Array.ConvertAll(texts, text => isNumber ? text.PadLeft(width) : text.PadRight(width));
    }
}
