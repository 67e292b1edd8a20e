using System.Globalization;
using Spectre.Console;

namespace Orleans.Raft.Tool;

/// <summary>
/// A table: numbers are right-aligned, everything else is left-aligned. On a terminal it has borders and colours, and
/// fits the window. In a pipe it is plain columns that are never wrapped, so that scripts find each row on one line.
/// </summary>
internal static class Table
{
    // Spectre.Console lays out a whole table in memory, which takes seconds for the entries of a long log.
    private const int MostRowsWithBorders = 2000;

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

        var cells = Array.ConvertAll(columns, column => (column.Title, Cells: rows.Select(column.Cell).ToArray()));
        if (Terminal.ScreenOf(output) is { } screen && rows.Count <= MostRowsWithBorders)
        {
            screen.Write(WithBorders(cells));
            return;
        }

        var texts = Array.ConvertAll(cells, column => Align(column.Title, column.Cells));
        output.WriteLine();
        for (var line = 0; line <= rows.Count; line++)
        {
            output.WriteLine(string.Join("  ", texts.Select(column => column[line])).TrimEnd());
        }

        output.WriteLine();
    }

    private static Spectre.Console.Table WithBorders((string Title, object[] Cells)[] columns)
    {
        var table = new Spectre.Console.Table { Border = TableBorder.Simple, BorderStyle = Color.Grey };
        foreach (var (title, cells) in columns)
        {
            var header = new Text(title, new Style(decoration: Decoration.Bold));
            table.AddColumn(
                new TableColumn(header)
                {
                    Alignment = IsNumber(cells[0]) ? Justify.Right : Justify.Left,
                    NoWrap = cells.All(cell => Format(cell).Length <= 16),
                    Padding = new Padding(0, 0, 1, 0),
                }
            );
        }

        for (var row = 0; row < columns[0].Cells.Length; row++)
        {
            var cells = columns.Select(column => column.Cells[row]);
            table.AddRow(cells.Select(cell => new Text(Format(cell), new Style((cell as ColouredText)?.Colour))));
        }

        return table;
    }

    // A column's title and cells, all of one width.
    private static string[] Align(string title, object[] cells)
    {
        string[] texts = [title, .. cells.Select(Format)];
        var width = texts.Max(static text => text.Length);
        return Array.ConvertAll(texts, text => IsNumber(cells[0]) ? text.PadLeft(width) : text.PadRight(width));
    }

    private static bool IsNumber(object cell) => cell is int or long or NumericText;

    private static string Format(object cell) =>
        Terminal.Printable(string.Format(CultureInfo.InvariantCulture, cell is int or long ? "{0:N0}" : "{0}", cell));
}
