using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Releases;

namespace Orleans.Raft.Testing;

/// <summary>
/// Compares a silo's state classes with the history in a file, as the silo does with that of its cluster. The file
/// stands for production, so every kind of state in it counts as stored.
/// </summary>
internal static class HistoryFile
{
    private const string Silo = "production";

    public const string Variable = "ORLEANS_RAFT_UPDATE_SAMPLES";

    public static async Task VerifyAsync(IServiceProvider services, string file, bool update)
    {
        var path = Path.GetFullPath(file, ProjectFolder());
        var histories = await ReadAsync(path);
        var refusals = new List<string>();
        var changed = new List<string>();
        var stored = histories
            .SelectMany(static one => (one.Value.ReleaseOf(Silo)?.Kinds ?? []).Select(kind => (one.Key, kind)))
            .ToList();
        foreach (var release in services.GetKeyedServices<Release>(KeyedService.AnyKey))
        {
            var writer = release.Serializers.LikelyWriter;
            var before = histories.GetValueOrDefault(release.Provider, ReleaseHistory.Empty);
            var check = await release.CheckAsync(before, writer, StateSearch.Blind);
            var renames = new RenameCheck(release);
            check.Refusals.AddRange(release.FaultsWith(writer));
            renames.CheckProviders(check, before, stored.Where(one => one.Key != release.Provider));
            await renames.CheckKindsAsync(
                check,
                before,
                before.ReleaseOf(Silo)?.Kinds ?? before.Kinds.Select(static one => one.Name),
                StateSearch.Blind
            );
            if (check.Refusal is { } refusal)
            {
                refusals.Add($"In '{release.Provider}', {refusal}");
            }

            KindName[] kinds =
            [
                .. release.Kinds.Select(static one => one.Name).OrderBy(static one => $"{one}", StringComparer.Ordinal),
            ];
            var after = check.History with { Releases = [new("", kinds, [Silo])] };
            var former = before.ReleaseOf(Silo)?.Kinds ?? [];
            changed.AddRange(
                from kind in after.Kinds
                where !AreAlike(before.Of(kind.Name), kind) || former.Contains(kind.Name) != kinds.Contains(kind.Name)
                select $"'{kind.StateName}' of '{kind.GrainType}'"
            );
            histories[release.Provider] = after;
        }

        if (refusals.Count > 0)
        {
            throw new InvalidOperationException(
                $"A silo would refuse these classes, if the states that {path} describes are stored."
                    + $"{Environment.NewLine}{string.Join(Environment.NewLine, refusals)}{Environment.NewLine}"
                    + "If production has no such states, or all are converted, delete their kind from that file."
            );
        }

        if (changed.Count > 0 && !update)
        {
            throw new InvalidOperationException(
                $"No change loses data, but {path} lacks the present form of the states {string.Join(", ", changed)}. "
                    + $"Run this test once with the environment variable {Variable}=1, and commit that file."
            );
        }

        if (changed.Count > 0)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            var sorted = new SortedDictionary<string, ReleaseHistory>(histories, StringComparer.Ordinal);
            await File.WriteAllTextAsync(path, JsonSerializer.Serialize(sorted, ReleaseHistory.Json) + "\n");
        }
    }

    // A class whose bytes differ in every process has the samples of its members all the same.
    private static bool AreAlike(KindHistory before, KindHistory after) =>
        (before with { Samples = after.Samples }).IsSameAs(after)
        && before.Samples.Length <= after.Samples.Length
        && after.Samples.All(one =>
            before.Samples.Any(other =>
                one.Covers(other) && other.Covers(one) && one.IsRolledBack == other.IsRolledBack
            )
        );

    // Tests run in their output folder, and the file belongs beside their sources.
    private static string ProjectFolder()
    {
        var folder = new DirectoryInfo(AppContext.BaseDirectory);
        while (folder is not null && !folder.EnumerateFiles("*.??proj").Any())
        {
            folder = folder.Parent;
        }

        return folder?.FullName ?? Environment.CurrentDirectory;
    }

    private static async Task<Dictionary<string, ReleaseHistory>> ReadAsync(string path)
    {
        var text = File.Exists(path) ? await File.ReadAllTextAsync(path) : "";
        try
        {
            var lenient = new JsonSerializerOptions(ReleaseHistory.Json)
            {
                AllowTrailingCommas = true,
                ReadCommentHandling = JsonCommentHandling.Skip,
            };
            return string.IsNullOrWhiteSpace(text)
                ? []
                : JsonSerializer.Deserialize<Dictionary<string, ReleaseHistory>>(text, lenient) ?? [];
        }
        catch (JsonException exception)
        {
            throw new InvalidOperationException(
                $"{path} can't be read at line {exception.LineNumber + 1}. After a conflict in a merge, take "
                    + "the file of the "
                    + $"target branch, and run this test once with the environment variable {Variable}=1.",
                exception
            );
        }
    }
}
