using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>
/// A silo whose provider "shop" moves from or to "other", and a team that knows only what the move prints. Each command
/// and rule is taken from a printed text, and each rule takes a deployment.
/// </summary>
internal sealed partial class MoveScene : IAsyncDisposable
{
    private readonly AdminScene _scene;

    public MoveScene(Action<ISiloBuilder> configure) => _scene = new(silos: 1, founders: 1, groups: 1, (orleans, _) =>
        {
            configure(orleans);
            orleans.AddRaftGrainStorage("shop", (RaftGrainStorageOptions options) =>
            {
                Options(options);
                if (Declare(options) is { } move)
                {
                    Rules.ForEach(rule => rule(move));
                }
            });
        });

    public Func<RaftGrainStorageOptions, RaftMove?> Declare { get; set; } = static one => one.MoveFrom("other");

    public Action<RaftGrainStorageOptions> Options { get; set; } = static _ => { };

    public List<Action<RaftMove>> Rules { get; } = [];

    public IServiceProvider Services => _scene.Silos[0];

    public IRaftMoveManagement Move => Services.GetRequiredKeyedService<IRaftMoveManagement>("shop");

    /// <summary>Starts the silo anew, with the present declaration.</summary>
    public async Task DeployAsync(bool losesData = false)
    {
        await _scene.Silos.StopTogetherAsync([.. _scene.Silos.Running]);
        if (losesData)
        {
            Directory.Delete(_scene.DirectoryOf(0), recursive: true);
        }

        await _scene.StartAsync(0);
    }

    /// <summary>Runs a command line, and confirms it. Checks its exit code and a text, and returns all that it prints.</summary>
    public async Task<string> RunAsync(string line, int code = 0, string text = "") =>
        $"{await _scene.ExpectAsync(Asks().IsMatch(line) ? $"{line} --yes" : line, code, text)}";

    /// <summary>Runs a command that a text has.</summary>
    public Task<string> FollowAsync(
        string printed,
        string command,
        int code = 0,
        (string Grain, string Name) state = default
    )
    {
        Assert.Contains($"'orleans-raft {command}'", printed, StringComparison.Ordinal);
        return RunAsync(command.Replace("GRAIN", state.Grain).Replace("NAME", state.Name), code);
    }

    /// <summary>Repeats a refused command with the flag that it asks for, and its number.</summary>
    public async Task<string> InsistAsync(string line, string flag) =>
        await RunAsync($"{line} {Find(await RunAsync(line, 1), $@"add ({flag}(?: \d+)?)")[1]}");

    /// <summary>Adds the rule with which a text leaves out the states of a name.</summary>
    public void LeaveOut(string printed, string name)
    {
        var type = Find(printed, $"""WithOwners\("([^"]+)", "{name}", _ => false\)""")[1].Value;
        Rules.Add(move => move.WithOwners(type, name, static _ => false));
    }

    /// <summary>Adds the rule with which a text asks for the owners of the rows of a name.</summary>
    public string ChooseOwners(string printed, string name, Func<GrainId, bool> isOwner)
    {
        var type = Find(printed, $"""WithOwners\("([^"]+)", "{name}", grain => …\)""")[1].Value;
        Rules.Add(move => move.WithOwners(type, name, isOwner));
        return type;
    }

    /// <summary>Adds the declaration that a text has for the states of a name; with another grain type if one is given.</summary>
    public void DeclareClass<T>(string printed, string name, GrainType? own = null)
    {
        var type = Find(printed, $"""WithState<\w+>\("([^"]+)", "{name}"\)""")[1].Value;
        Rules.Add(move => move.WithState<T>(own?.ToString() ?? type, name));
    }

    /// <summary>Adds the rule for keys that a text asks for, which says that the listed ones are right.</summary>
    public void KeepKeys(string printed, string type)
    {
        Assert.Contains($"WithKeys(\"{type}\", key => …)", printed, StringComparison.Ordinal);
        Rules.Add(move => move.WithKeys(type, static key => key));
    }

    /// <summary>Waits until the status has a text, and returns it.</summary>
    public Task<string> AwaitStatusAsync(string text) =>
        Until.AsyncTrue(() => RunAsync("move status"), status => status.Contains(text, StringComparison.Ordinal));

    public async Task StartAsync()
    {
        await RunAsync("move start");
        await CatchUpAsync();
    }

    public Task CatchUpAsync() =>
        Until.AsyncTrue(() => Move.GetStatusAsync(), static status => status is { IsSettled: true, Pending: 0 });

    /// <summary>Finishes the move as soon as its status says that this is possible.</summary>
    public async Task FinishAsync()
    {
        await AwaitStatusAsync("can be finished");
        await RunAsync("move finish", 0, "is finished");
    }

    public async Task<GrainState<T>> ReadAsync<T>(string storage, GrainId grain, string name)
    {
        var state = new GrainState<T>();
        await Services.GetRequiredKeyedService<IGrainStorage>(storage).ReadStateAsync(name, grain, state);
        return state;
    }

    /// <summary>The texts of some tags, with "-" for one that does not exist.</summary>
    public async Task<string> TextsAsync(string storage, string name, params string[] grains) =>
        string.Join(
            ' ',
            (await Task.WhenAll(grains.Select(grain => ReadAsync<Tag>(storage, GrainId.Parse(grain), name)))).Select(
                static one => one.RecordExists ? one.State!.Text : "-"
            )
        );

    /// <summary>Writes a tag with a text, or clears it.</summary>
    public Task PutAsync(string storage, string grain, string name, string? text) =>
        PutAsync(storage, GrainId.Parse(grain), name, text is null ? null : new Tag { Text = text });

    public async Task PutAsync<T>(string storage, GrainId grain, string name, T? value)
        where T : class
    {
        var target = Services.GetRequiredKeyedService<IGrainStorage>(storage);
        var state = await ReadAsync<T>(storage, grain, name);
        state.State = value ?? state.State;
        await (value is null ? target.ClearStateAsync(name, grain, state) : target.WriteStateAsync(name, grain, state));
    }

    public ValueTask DisposeAsync() => _scene.DisposeAsync();

    private static GroupCollection Find(string printed, string pattern)
    {
        Assert.Matches(pattern, printed);
        return Regex.Match(printed, pattern).Groups;
    }

    [GeneratedRegex("^(state clear|move (?!status|rehearse|compare))")]
    private static partial Regex Asks();
}
