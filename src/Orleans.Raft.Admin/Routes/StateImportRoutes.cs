using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>Imports the JSON Lines in a request's body. A caller sends a large file in parts.</summary>
internal sealed class StateImportRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [new("POST", "states/import", AdminRights.States | AdminRights.Change, ImportAsync) { StreamsBody = true }];

    public static StateImporter ImporterOf(IServiceProvider services, string provider) =>
        services.GetRequiredKeyedService<StateImporter>(provider);

    private static async Task<object?> ImportAsync(AdminCall call)
    {
        var services = call.Silo.Services;
        var provider = call.Optional("provider");
        var firstLine = call.Number("firstLine", 1, long.MaxValue / 2, 1);
        var skipped = new List<RaftSkippedState>();
        var options = new RaftImportOptions
        {
            Mode = ModeOf(call.Optional("mode")),
            DryRun = call.Flag("dryRun"),
            IncludeErased = call.Flag("includeErased"),
            OnSkipped = skipped.Add,
        };
        var writers = new Dictionary<string, StateSerializer>();
        foreach (var store in StateStore.Select(services, provider))
        {
            // Only the providers that get rows are to decide on their serializer.
            writers[store.Provider] = await ImporterOf(services, store.Provider)
                .FindWriterAsync(isDryRun: true, call.Aborted);
        }

        var rows = new StateLines(
            services,
            provider,
            writers.Count > 0 ? writers : throw new AdminException(404, "This silo has no Raft storage provider.")
        )
            .Read(await StateWriteRoutes.ReadBodyAsync(call), firstLine)
            .ToLookup(static one => one.Provider, static one => one.Row);
        var counts = new List<RaftImportProgress>();
        foreach (var own in rows)
        {
            MoveHost.RequireWhole(services, own.Key);
        }

        try
        {
            foreach (var own in rows)
            {
                var importer = ImporterOf(services, own.Key);
                await importer.FindWriterAsync(options.DryRun, call.Aborted);
                counts.Add(await importer.RunAsync(own.ToAsyncEnumerable(), options, ImportSource.Part, call.Aborted));
            }
        }
        catch (RaftException exception) when (!options.DryRun)
        {
            throw new PartialChangeException("Some of these lines may be imported. Send them again.", exception);
        }

        var keys = new GrainKeys(services);
        return new
        {
            Read = counts.Sum(static one => one.Read),
            Written = counts.Sum(static one => one.Written),
            Kept = counts.Sum(static one => one.Kept),
            Cleared = counts.Sum(static one => one.Cleared),
            Untraced = counts.Sum(static one => one.Untraced),
            Erased = counts.Sum(static one => one.Erased),
            Refused = counts.Sum(static one => one.Refused),
            Skipped = skipped
                .OrderBy(static one => one.Row)
                .Select(one => new
                {
                    Line = one.Row,
                    Grain = one.GrainId.IsDefault ? null : keys.Describe(one.GrainId),
                    Type = one.GrainId.IsDefault ? null : $"{one.GrainId.Type}",
                    Key = one.GrainId.IsDefault ? null : $"{one.GrainId.Key}",
                    Name = one.StateName,
                    one.Reason,
                    one.Error,
                }),
        };
    }

    private static RaftImportMode ModeOf(string? word)
    {
        var modes = Enum.GetValues<RaftImportMode>()
            .ToDictionary(static mode => JsonNamingPolicy.KebabCaseLower.ConvertName($"{mode}"));
        if (word is null)
        {
            return RaftImportMode.AddMissing;
        }

        if (modes.TryGetValue(word, out var found))
        {
            return found;
        }

        throw new AdminException(400, $"The 'mode' must be one of: {string.Join(", ", modes.Keys)}.");
    }
}
