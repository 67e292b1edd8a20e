using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Tool;

/// <summary>
/// <c>orleans-raft inspect</c>: what a silo's data directory holds, read-only, while the silo is stopped.
/// </summary>
internal static class Inspection
{
    public const string Help = """
        orleans-raft inspect status DIR          whose directory it is, and whether it is whole
        orleans-raft inspect check DIR           what is wrong with it
        orleans-raft inspect dump DIR [GROUP]    segments, groups and state as tables; with GROUP (orders/17) its entries

        DIR is one silo's data directory, for instance raft-data/silo-1. Nothing may have it open, and nothing is
        changed. Every byte of the log and every row of the state store is read, those of a voter's folder clustering
        too; name that folder to see its tables. With --json, the whole report is printed as JSON.

        It exits with 0 when the directory is clean, 1 with a torn tail (a crash interrupted the last batch, which was
        never acknowledged; the next start cuts it), 2 when it is corrupt, 3 when it can't be read (no such directory or
        group, in use, written by a newer version, or a disk error), 64 when the command line is wrong.
        """;

    /// <summary>The folder of a voter's membership table within a data directory.</summary>
    public const string VoterFolder = "clustering";

    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        WriteIndented = true,
        Converters = { new JsonStringEnumConverter(JsonNamingPolicy.KebabCaseLower) },
    };

    /// <summary>The command <c>inspect</c>.</summary>
    public static Command Create(Terminal terminal)
    {
        var words = new Argument<string[]>("words");
        var json = new Option<bool>("--json") { Arity = ArgumentArity.Zero };
        var command = new Command(
            "inspect",
            "Shows what a stopped silo's data directory holds and what is wrong with it."
        )
        {
            words,
            json,
            CommandLine.HelpOption(Help, terminal),
        };
        command.SetAction(parsed =>
        {
            var arguments = parsed.GetValue(words) ?? [];
            if (OutputFile.FindUrl(arguments) is { } mistake)
            {
                return CommandLine.Misused(terminal.Errors, "inspect", mistake);
            }

            return (parsed.GetValue(json) ? TryRunAsJson(arguments, terminal) : null)
                ?? Run(arguments, terminal.Output, terminal.Errors);
        });
        return command;
    }

    /// <summary>Runs <c>orleans-raft inspect</c> with the arguments that follow it.</summary>
    /// <returns>The exit code.</returns>
    public static int Run(IReadOnlyList<string> arguments, TextWriter output, TextWriter errors) =>
        arguments switch
        {
            ["check", var directory] => Check(Inspect(directory), output),
            ["status", var directory] => Status(Inspect(directory), output),
            ["dump", var directory] => Dump(Inspect(directory), output),
            ["dump", var directory, var text] when RaftGroupId.TryParse(text, out var group) => DumpEntries(
                directory,
                group,
                output,
                errors
            ),
            _ => CommandLine.Misused(errors, "inspect", MistakeIn(arguments)),
        };

    private static int? TryRunAsJson(string[] arguments, Terminal terminal)
    {
        if (arguments is ["dump", var path, var text] && RaftGroupId.TryParse(text, out var group))
        {
            return DumpEntries(path, group, terminal.Output, terminal.Errors, asJson: true);
        }

        if (arguments is not ["check" or "status" or "dump", var directory])
        {
            return null;
        }

        var report = Inspect(directory);
        terminal.Output.WriteLine(JsonSerializer.Serialize(report, Json));
        return (int)report.Condition;
    }

    // Inspects the silo's store and the voter's store, since a silo starts only if both are intact. A silo without Raft
    // storage has only the voter's store.
    private static EngineReport Inspect(string directory)
    {
        var folder = Path.Combine(directory, VoterFolder);
        if (!File.Exists(Path.Combine(folder, "identity")) && !Directory.Exists(Path.Combine(folder, "log")))
        {
            return EngineInspector.Inspect(directory);
        }

        var voter = EngineInspector.Inspect(folder);
        if (
            Directory
                .GetFileSystemEntries(directory)
                .Count(static one => Path.GetFileName(one) != TokenDiscovery.FileName) == 1
        )
        {
            return voter;
        }

        var silo = EngineInspector.Inspect(directory);
        return silo with
        {
            Condition = voter.Condition > silo.Condition ? voter.Condition : silo.Condition,
            Problems = [.. silo.Problems, .. voter.Problems],
            Notes = [.. silo.Notes, $"{voter.Directory}: {Conclusion(voter)}"],
        };
    }

    private static string MistakeIn(IReadOnlyList<string> arguments) =>
        arguments switch
        {
            [] => "say what to do: status, check or dump.",
            ["status" or "check" or "dump"] =>
                $"{arguments[0]} needs the data directory of one silo, for instance raft-data/silo-1.",
            ["dump", _, var group] =>
                $"'{group}' is not a group; a group is a name and a number, for instance orders/17. dump DIR lists "
                    + "them.",
            ["status" or "check" or "dump", ..] =>
                $"{arguments[0]} doesn't take '{arguments[^1]}'. A path with blanks needs quotation marks.",
            _ => $"there is no command '{arguments[0]}', only status, check and dump.",
        };

    private static int Check(EngineReport report, TextWriter output)
    {
        foreach (var problem in report.Problems)
        {
            output.WriteLine(problem);
        }

        output.WriteLine(Conclusion(report));
        return (int)report.Condition;
    }

    private static int Status(EngineReport report, TextWriter output)
    {
        WriteIdentity(report, output);
        if (report.StoreId == default)
        {
            WriteRemarks(report, output);
            return (int)report.Condition;
        }

        var live = report.Segments.Sum(static segment => segment.LiveBytes);
        output.WriteLine(
            $"log: {report.Groups.Count} groups, {report.Segments.Count} segments, "
                + $"{report.Segments.Sum(static segment => segment.FileBytes):N0} bytes, {live:N0} of them live, last "
                + $"batch {report.LastSequence}, "
                + (report.IsCleanlyClosed ? "closed" : "not closed")
        );
        output.WriteLine(
            report.HasState
                ? $"state: {report.Generations.Count} generations, "
                    + $"{report.Generations.Sum(static generation => generation.Rows):N0} rows, "
                    + $"{report.Generations.Sum(static generation => generation.Bytes):N0} bytes"
                    + (report.IsCleanlyClosed ? "" : "; what was not flushed is applied from the log again")
                : "state: no state store"
        );
        WriteRemarks(report, output);
        return (int)report.Condition;
    }

    private static int Dump(EngineReport report, TextWriter output)
    {
        WriteIdentity(report, output);
        WriteSegments(report, output);
        WriteGroups(report, output);
        WriteGenerations(report, output);
        foreach (var replica in report.RemovedReplicas)
        {
            output.WriteLine($"removed: {replica}");
        }

        WriteRemarks(report, output);
        return (int)report.Condition;
    }

    private static void WriteSegments(EngineReport report, TextWriter output) =>
        Table.Write(
            output,
            report.Segments,
            ("segment", segment => segment.File),
            ("bytes", segment => segment.FileBytes),
            ("first batch", segment => segment.FirstSequence),
            ("last batch", segment => segment.LastSequence),
            ("end", segment => segment.DataEnd),
            ("live bytes", segment => segment.LiveBytes),
            ("index", segment => segment.Index),
            ("problem", segment => segment.Problem ?? "")
        );

    private static void WriteGroups(EngineReport report, TextWriter output) =>
        Table.Write(
            output,
            report.Groups,
            ("group", group => group.Group),
            ("number", group => group.Number),
            ("generation", group => Generation(group.Generation)),
            ("after", group => $"{group.CompactedTerm}/{group.CompactedIndex}"),
            ("last", group => $"{group.LastTerm}/{group.LastIndex}"),
            ("term", group => group.Term),
            ("vote", group => WithSilos(group, $"{group.Vote}")),
            ("commit", group => group.Committed),
            ("live bytes", group => group.LiveBytes),
            ("metadata", group => group.MetadataBytes),
            ("configuration", group => WithSilos(group, group.Configuration))
        );

    // Replaces the numbers of replicas with the names of their silos.
    private static string WithSilos(GroupReport group, string text) =>
        Regex.Replace(text, "[0-9]+", number =>
            group.Silos.GetValueOrDefault(long.Parse(number.Value, CultureInfo.InvariantCulture), number.Value)
        );

    private static void WriteGenerations(EngineReport report, TextWriter output) =>
        Table.Write(
            output,
            report.Generations,
            ("generation", generation => Generation(generation.Generation)),
            ("group", generation => generation.Group?.ToString() ?? "none"),
            ("applied", generation => $"{generation.AppliedTerm}/{generation.AppliedIndex}"),
            ("rows", generation => generation.Rows),
            ("bytes", generation => generation.Bytes)
        );

    private static int DumpEntries(
        string directory,
        RaftGroupId group,
        TextWriter output,
        TextWriter errors,
        bool asJson = false
    )
    {
        IReadOnlyList<EntryReport> entries;
        try
        {
            entries = EngineInspector.ReadEntries(directory, group);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            errors.WriteLine(e.Message);
            return (int)(e is CorruptionException ? EngineCondition.Corrupt : EngineCondition.Unreadable);
        }

        if (asJson)
        {
            output.WriteLine(JsonSerializer.Serialize(new { Entries = entries }, Json));
            return 0;
        }

        Table.Write(
            output,
            entries,
            ("entry", entry => $"{entry.Term}/{entry.Index}"),
            ("type", entry => entry.Type),
            ("bytes", entry => entry.Bytes),
            ("segment", entry => entry.File),
            ("offset", entry => entry.Offset),
            ("crc32c", entry => $"{entry.Checksum:x8}")
        );
        return 0;
    }

    private static void WriteIdentity(EngineReport report, TextWriter output)
    {
        output.WriteLine(report.Directory);
        if (report.StoreId != default)
        {
            output.WriteLine(
                $"silo '{report.SiloName}' of service '{report.ServiceId}', store {report.StoreId:N}, opened "
                    + $"{report.OpenCounter} times"
            );
        }
    }

    private static void WriteRemarks(EngineReport report, TextWriter output)
    {
        foreach (var note in report.Notes)
        {
            output.WriteLine($"note: {note}");
        }

        foreach (var problem in report.Problems)
        {
            output.WriteLine($"problem: {problem}");
        }

        output.WriteLine(Conclusion(report));
    }

    private static string Conclusion(EngineReport report) =>
        report.Condition switch
        {
            EngineCondition.Clean => "clean",
            EngineCondition.TornTail => "torn tail: the last batch was never acknowledged; the next start cuts it",
            EngineCondition.Corrupt => "corrupt",
            EngineCondition.Unreadable => "unreadable",
            var other => throw new InvalidOperationException($"{other}"),
        };

    /// <summary>Formats a generation as the opening that created it, and its number within that opening.</summary>
    private static string Generation(long generation) => $"{generation >> 32}.{generation & uint.MaxValue}";
}
