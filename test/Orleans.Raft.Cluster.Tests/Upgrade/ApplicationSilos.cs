using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.Clustering;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>Runs and asks the silos of <c>test/ReleaseSilo</c>.</summary>
internal static class ApplicationSilos
{
    /// <summary>The environment variables that make a silo take an increment each second.</summary>
    public static Dictionary<string, string> Schedule(RaftBackupDirectory sink) =>
        RestorePoints
            .Schedule()
            .Append(new($"{RestorePoints.Section}:Directory", $"{sink}"))
            .ToDictionary(static one => $"RELEASE_SILO_{one.Key.Replace(":", "__")}", static one => one.Value!);

    /// <summary>Sends the next number of a chain, and waits until it has arrived everywhere.</summary>
    public static async Task ContinuesAsync(ProviderSilo silo, string chain, int next)
    {
        await AnswersAsync(silo, "send", chain, $"{next}");
        await Safety.CheckAsync(() => AnswersAsync(silo, "chain", chain, $"{next}/{next}/{next}/0"));
    }

    /// <summary>Repeats a verb until its answer is the text.</summary>
    public static Task AnswersAsync(ProviderSilo silo, string verb, string key, string text) =>
        Until.AsyncTrue(
            () => silo.DoAsync(verb, key, null, text),
            answer => answer.Outcome == "done" && answer.Text == text
        );

    /// <summary>Starts silos of this build, each in the folder of its name, and uses the first.</summary>
    public static async Task RunAsync(
        ITestOutputHelper output,
        string directory,
        string[] names,
        Func<ProviderSilo, Task> use,
        string options = "",
        Dictionary<string, string>? settings = null,
        string? assembly = null
    )
    {
        await using var rig = new SiloRig(output.WriteLine);
        var silos = Prepare(rig, directory, names, options, settings, assembly);
        await Task.WhenAll(silos.Select(static silo => silo.StartAsync()));
        await use(silos[0]);
    }

    /// <summary>Opens the three silos of golden data, first without the last one, and then with it.</summary>
    public static async Task OpenGoldenAsync(
        ITestOutputHelper output,
        string directory,
        Func<ProviderSilo, Task> withoutOne,
        Func<ProviderSilo, Task> withAll,
        string options = "",
        Dictionary<string, string>? settings = null
    )
    {
        await using var rig = new SiloRig(output.WriteLine);
        var silos = Prepare(rig, directory, ["s1", "s2", "s3"], options, settings, null);
        await Task.WhenAll(silos[..2].Select(static silo => silo.StartAsync()));
        await withoutOne(silos[0]);
        await AnswersAsync(silos[0], "level", "-", $"{FeatureLevels.Floor}");
        await silos[2].StartAsync();
        await AnswersAsync(silos[2], "level", "-", $"{FeatureLevels.Known}");
        await withAll(silos[2]);
    }

    /// <summary>Silos that are not started yet, each in the folder of its name.</summary>
    public static ProviderSilo[] Prepare(
        SiloRig rig,
        string directory,
        string[] names,
        string options,
        Dictionary<string, string>? settings,
        string? assembly
    )
    {
        // A new silo starts beside the data of other names only if its folder exists.
        Array.ForEach(names, name => Directory.CreateDirectory(Path.Combine(directory, name)));

        // The ports differ from those in the data, as on other machines.
        var silos = names
            .Select(name => rig.ArgumentsOf(name, voters: names) with { Data = Path.Combine(directory, name) })
            .Select(arguments => new ProviderSilo(rig, arguments)
            {
                Assembly = assembly ?? SiloPrograms.Application,
                Options = options,
            })
            .ToArray();
        foreach (var (name, value) in settings ?? [])
        {
            Array.ForEach(silos, silo => silo.Variables[name] = value);
        }

        return silos;
    }
}
