using System.CommandLine;
using System.CommandLine.Parsing;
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
        var directory = new Argument<string>("DIR");
        directory.Validators.Add(static result =>
        {
            if (OutputFile.FindUrl(result.Tokens.Select(static token => token.Value)) is { } mistake)
            {
                result.AddError(mistake);
            }
        });
        var group = new Argument<RaftGroupId?>("GROUP") { Arity = ArgumentArity.ZeroOrOne, CustomParser = ParseGroup };
        var json = new Option<bool>("--json") { Arity = ArgumentArity.Zero, Recursive = true };
        var dump = Make("dump", Dump);
        dump.Arguments.Add(group);
        dump.SetAction(parsed =>
            parsed.GetValue(group) is { } id
                ? DumpEntries(parsed.GetRequiredValue(directory), id, terminal, parsed.GetValue(json))
                : Show(parsed, Dump)
        );
        return new Command("inspect", "Shows what a stopped silo's data directory holds and what is wrong with it.")
        {
            Make("status", Status),
            Make("check", Check),
            dump,
            json,
            CommandLine.HelpOption(Help, terminal),
        };

        Command Make(string name, Action<EngineReport, TextWriter> write)
        {
            var command = new Command(name) { directory, CommandLine.HelpOption(Help, terminal) };
            command.SetAction(parsed => Show(parsed, write));
            return command;
        }

        int Show(ParseResult parsed, Action<EngineReport, TextWriter> write)
        {
            var report = Inspect(parsed.GetRequiredValue(directory));
            (parsed.GetValue(json) ? WriteJson : write)(report, terminal.Output);
            return (int)report.Condition;
        }
    }

    /// <summary>Writes what <c>inspect dump DIR</c> prints.</summary>
    /// <returns>Its exit code.</returns>
    public static int DumpDirectory(string directory, TextWriter output)
    {
        var report = Inspect(directory);
        Dump(report, output);
        return (int)report.Condition;
    }

    private static RaftGroupId? ParseGroup(ArgumentResult result)
    {
        var text = result.Tokens[0].Value;
        if (RaftGroupId.TryParse(text, out var group))
        {
            return group;
        }

        result.AddError(
            $"'{text}' is not a group; a group is a name and a number, for instance orders/17. dump DIR lists them."
        );
        return null;
    }

    private static void WriteJson(EngineReport report, TextWriter output) =>
        output.WriteLine(JsonSerializer.Serialize(report, Json));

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

    private static void Check(EngineReport report, TextWriter output)
    {
        foreach (var problem in report.Problems)
        {
            output.WriteLine(problem);
        }

        output.WriteLine(Conclusion(report));
    }

    private static void Status(EngineReport report, TextWriter output)
    {
        WriteIdentity(report, output);
        if (report.StoreId == default)
        {
            WriteRemarks(report, output);
            return;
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
    }

    private static void Dump(EngineReport report, TextWriter output)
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

    private static int DumpEntries(string directory, RaftGroupId group, Terminal terminal, bool asJson)
    {
        IReadOnlyList<EntryReport> entries;
        try
        {
            entries = EngineInspector.ReadEntries(directory, group);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            var condition = e is CorruptionException ? EngineCondition.Corrupt : EngineCondition.Unreadable;
            return terminal.Fail((int)condition, e.Message);
        }

        if (asJson)
        {
            terminal.Output.WriteLine(JsonSerializer.Serialize(new { Entries = entries }, Json));
            return 0;
        }

        Table.Write(
            terminal.Output,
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
