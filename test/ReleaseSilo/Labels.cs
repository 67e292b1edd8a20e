using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Storage;

namespace ReleaseSilo;

/// <summary>
/// The part of the application that needs release 0.4.0. The provider <c>labels</c> keeps records of cleared states,
/// and has an index on long strings. The states 0 to 5 of the provider <c>moving</c> move in from the provider
/// <c>files</c>.
/// </summary>
internal static class Labels
{
    public static readonly string[] Keys = ["0", "1", "2", "3", "4", "5"];

    // Longer than what an entry keeps, so that only the hashes differ.
    private static readonly string Prefix = new('ä', 600);

    // The further columns have the other values that need feature level 13.
    private static readonly RaftIndex<Note> ByText = RaftIndex
        .For<NoteGrain, Note>("s")
        .On("by-text", static note => Prefix + note.Text)
        .IgnoreCase()
        .ThenByDescending(static note => note.Text + '\ud800' + Prefix)
        .ThenBy(static _ => double.NaN)
        .ThenBy(static _ => new DateTime(2000, 1, 1, 0, 0, 0, DateTimeKind.Unspecified));

    /// <summary>Adds the providers. The move is declared only if its files have a directory.</summary>
    public static void Add(ISiloBuilder orleans, string? files)
    {
        orleans.AddRaftGrainStorage("labels", static options =>
        {
            options.Groups = 2;
            options.Indexes.Add(ByText);
        });
        if (files is not null)
        {
            var listed = Keys.Select(static key => new RaftStateId(GrainId.Create("note", key), "s"));
            orleans.Services.AddKeyedSingleton<IGrainStorage>("files", new FileStorage(files));
            orleans.AddRaftGrainStorage("moving", (RaftGrainStorageOptions options) =>
            {
                options.Groups = 2;
                options.MoveFrom("files", (_, _) => listed.ToAsyncEnumerable()).WithState<Note>("note", "s");
            });
        }
    }

    /// <summary>Answers a verb. The key of <c>put</c> and <c>etag</c> is PROVIDER:STATE, and a <c>put</c> of "_" clears.</summary>
    public static async Task<string?> AskAsync(IServiceProvider services, string verb, string key, string? text)
    {
        var move = services.GetKeyedService<IRaftMoveManagement>("moving");
        switch (verb)
        {
            case "put":
                await CallAsync(
                    services,
                    text == "_" ? "clear" : "write",
                    key,
                    (await CallAsync(services, "read", key)).ETag,
                    text
                );
                return text;
            case "etag":
                return (await CallAsync(services, "read", key)).ETag;
            case "texts":
                var all = await Task.WhenAll(Keys.Select(one => CallAsync(services, "read", $"{key}:{one}")));
                return string.Join(',', all.Select(static one => one.Text ?? "_"));
            case "find":
                var query = services.GetRequiredKeyedService<IRaftStorageCatalog>("labels").Query(ByText);
                return $"{await query.Equal(Prefix + key).ToAsyncEnumerable().CountAsync()}";
            case "verify":
                var report = await services
                    .GetRequiredKeyedService<IRaftIndexManagement>("labels")
                    .VerifyAsync(ByText.Name, 1);
                return $"{report.States}/{report.WrongStates}";
            case "move":
                await (
                    key switch
                    {
                        "start" => move!.StartAsync(),
                        "back" => move!.BackAsync(),
                        _ => move!.FinishAsync(allowUnlisted: true),
                    }
                );
                return key;
            case "progress":
                var status = await move!.GetStatusAsync();
                return $"{status.Phase}/{status.Failed}/{status.Pending}";
            case "backup":
                await services.GetRequiredService<IRaftBackups>().CreateAsync(key, new RaftBackupDirectory(text!));
                return text;
            default:
                return await Vouchers.AskAsync(services, verb, key, text);
        }
    }

    private static async Task<ProviderAnswer> CallAsync(
        IServiceProvider services,
        string verb,
        string key,
        string? etag = null,
        string? text = null
    )
    {
        var parts = key.Split(':');
        var answer = await StorageCaller.DoAsync(
            services.GetRequiredKeyedService<IGrainStorage>(parts[0]),
            verb,
            parts[1],
            etag,
            text
        );
        return answer.Outcome == "done"
            ? answer
            : throw new InvalidOperationException($"{verb} {key}: {answer.Outcome}");
    }
}

internal interface INote : IGrainWithStringKey
{
    Task<string> ReadAsync();
}

[GrainType("note")]
internal sealed class NoteGrain([PersistentState("s", "labels")] IPersistentState<Note> note) : Grain, INote
{
    public Task<string> ReadAsync() => Task.FromResult(note.State.Text);
}
