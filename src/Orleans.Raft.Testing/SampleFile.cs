using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Testing;

/// <summary>
/// Compares a silo's state classes with the samples in a file, as the silo does with those of its cluster. The file stands
/// for production, so every kind of state in it counts as stored.
/// </summary>
internal static class SampleFile
{
    public const string Variable = "ORLEANS_RAFT_UPDATE_SAMPLES";

    public static async Task VerifyAsync(IServiceProvider services, string file, bool update)
    {
        var path = Path.GetFullPath(file, ProjectFolder());
        var histories = await ReadAsync(path);
        var refusals = new List<string>();
        var changed = new List<string>();
        foreach (var release in services.GetKeyedServices<ReleaseSamples>(KeyedService.AnyKey))
        {
            var writer = services.GetRequiredKeyedService<StateSerializers>(release.Provider).LikelyWriter;
            var before = histories.GetValueOrDefault(release.Provider, ReleaseHistory.Empty);
            var check = await release.CheckAsync(before, writer, static (_, _, _) => Task.FromResult(true));
            refusals.AddRange(check.Refusal is { } refusal ? [$"In '{release.Provider}', {refusal}"] : []);
            changed.AddRange(
                from kind in check.History.Kinds
                let former = before.Of(kind.GrainType, kind.StateName)
                where former.Length > kind.Samples.Length || !kind.Samples.All(one => former.Contains(one, AreAlike))
                select $"'{kind.StateName}' of '{kind.GrainType}'"
            );
            histories[release.Provider] = check.History;
        }

        if (refusals.Count > 0)
        {
            throw new InvalidOperationException(
                $"These classes would misread the states that {path} has samples of, so a silo would refuse to start."
                    + $"{Environment.NewLine}{string.Join(Environment.NewLine, refusals)}{Environment.NewLine}"
                    + "If production has no such states, or all are converted, delete their samples from that file."
            );
        }

        if (changed.Count > 0 && !update)
        {
            throw new InvalidOperationException(
                $"No change loses data, but {path} lacks the present samples of the states {string.Join(", ", changed)}. "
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
    private static IEqualityComparer<ClassSample> AreAlike { get; } =
        EqualityComparer<ClassSample>.Create(
            static (one, other) => one!.Covers(other!) && other!.Covers(one) && one.IsRolledBack == other.IsRolledBack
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
                $"{path} can't be read at line {exception.LineNumber + 1}. After a conflict in a merge, take the file of the "
                    + $"target branch, and run this test once with the environment variable {Variable}=1.",
                exception
            );
        }
    }
}
