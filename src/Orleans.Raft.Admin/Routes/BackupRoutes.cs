using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Admin;

/// <summary>Takes, lists, verifies, fetches, deletes and restores backups of the whole cluster.</summary>
internal sealed class BackupRoutes : IAdminRoutes
{
    // A backup contains all states.
    private const AdminRights WithStates = AdminRights.Change | AdminRights.States;

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("backups", ListAsync),
            new("POST", "backups", WithStates, Create),
            AdminRoute.Post("backups/{name}/verify", Verify),
            new("POST", "backups/{name}/download", WithStates, DownloadAsync),
            new("POST", "backups/{name}/delete", WithStates, DeleteAsync),
            new("POST", "backups/{name}/restore", WithStates, Restore),
            new("POST", "backups/{name}/state", WithStates, ReadState),
            new("POST", "state/history", WithStates, ReadHistory),
            new("POST", "jobs/{id}/state", WithStates, TakeStateAsync),
            new("POST", "jobs/{id}/transfer/next", WithStates, NextAsync),
            new("POST", "jobs/{id}/transfer/file", WithStates, ServeAsync) { StreamsBody = true },
        ];

    public static BackupService ServiceOf(AdminCall call) =>
        call.Silo.Services.GetService<BackupService>()
        ?? throw new AdminException(409, "This silo has neither Raft grain storage nor Raft reminders to back up.");

    public static Guid? IdOf(AdminCall call)
    {
        if (call.Optional("id") is not { } text)
        {
            return null;
        }

        if (Guid.TryParse(text, out var id))
        {
            return id;
        }

        throw new AdminException(400, "The argument 'id' must be the id of a backup, as the list of backups has it.");
    }

    private static async Task<object?> ListAsync(AdminCall call)
    {
        if (call.Silo.Services.GetService<BackupService>() is not { Silo: var silo } service)
        {
            return new { IsEnabled = false, Backups = Array.Empty<object>() };
        }

        var families = call.Silo.Status.Known.Select(id => id.Name).Where(name => name[0] != '$').Distinct().ToArray();
        var places = await service.Peers.ListAsync();
        var metadata = silo.MetadataStore.Known;
        var written = await FindBeingWrittenAsync(service.Peers, places.SelectMany(place => place.Backups));
        return new
        {
            IsEnabled = true,
            silo.ServiceId,
            silo.Catalog?.Cluster,
            Place = service.Sink?.ToString(),
            IntervalSeconds = silo.Options.Interval?.TotalSeconds,
            silo.Options.Keep,
            Increments = DescribeIncrements(service, metadata.ChainOrNone),
            EncryptWith = silo.Keys.Encrypts ? silo.Options.EncryptWith : null,
            Spans = RestorePointSpan.Of(places.SelectMany(place => place.Backups), metadata),
            Included = silo.Families.Select(family => family.Name),
            LeftOut = families.Except(silo.Families.Select(family => family.Name)).Order(StringComparer.Ordinal),
            metadata.LastGood,
            IsLastGoodListed = places.Any(place => place.Backups.Any(backup => backup.Id == metadata.LastGood?.Id)),
            AgeSeconds = service.Condition?.Age?.TotalSeconds,
            service.Condition?.IsOverdue,
            service.Condition?.Description,
            Checked = metadata.Check?.Lease is { Failure: null } check ? check.Period : (DateTimeOffset?)null,
            Damage = metadata.Faults.Select(fault => fault.Problem),
            metadata.Check?.Rivals,
            Emptied = silo.Catalog is { } catalog && silo.MetadataStore.WhyClosed is null
                ? EmptiedGroups.Of(catalog).Select(static id => $"{id}")
                : [],
            Restore = metadata.Restore is { } restore
                ? new
                {
                    restore.Name,
                    restore.Silo,
                    restore.Stage,
                }
                : null,
            silo.MetadataStore.WhyClosed,
            Places = places.Select(place => new
            {
                place.Silo,
                place.Place,
                place.Failure,
            }),
            Backups = places
                .SelectMany(place => place.Backups.Select(backup => (place.Silo, Backup: backup)))
                .GroupBy(found => (found.Backup.Name, found.Backup.Id, found.Backup.Problem))
                .OrderByDescending(same => same.First().Backup.Time)
                .Select(same =>
                    Describe(
                        same.MaxBy(found => found.Backup.Chain?.Increments ?? 0).Backup,
                        same.Select(found => found.Silo),
                        metadata,
                        written.Contains(same.Key.Id)
                    )
                ),
        };
    }

    // Null without increments. Until the first one, only the cluster's condition knows whether it is late.
    private static object? DescribeIncrements(BackupService service, ChainState chain) =>
        service.Silo is { Options: { IncrementInterval: { } interval } options } silo
            ? new
            {
                IntervalSeconds = interval.TotalSeconds,
                KeepSeconds = options.KeepIncrements?.TotalSeconds,
                Last = chain.Reached,
                chain.Lease?.Failure,
                IsOverdue = service.Condition is { LacksOnlyIncrements: true }
                    || IncrementSchedule.WhyOverdue(chain, silo.Time.GetUtcNow(), TimeSpan.Zero, interval) is not null,
            }
            : null;

    // Its files don't tell a backup that is being written from one that was interrupted, so its silo is asked.
    private static async Task<Guid[]> FindBeingWrittenAsync(BackupPeers peers, IEnumerable<RaftBackup> backups)
    {
        RaftBackup[] incomplete =
        [
            .. backups.Where(one => one is { Problem: not null, Silo.Length: > 0 }).DistinctBy(one => one.Id),
        ];
        var answers = await Task.WhenAll(incomplete.Select(one => peers.IsRunningAsync(one.Silo, one.Id)));
        return [.. incomplete.Where((_, place) => answers[place] is true).Select(one => one.Id)];
    }

    private static JsonNode Describe(
        RaftBackup backup,
        IEnumerable<string> silos,
        BackupMetadata metadata,
        bool isBeingWritten
    )
    {
        var node = ListedBackups.Describe(backup, metadata, AdminJson.Options);
        node["isBeingWritten"] = isBeingWritten;
        node["storedOn"] = JsonSerializer.SerializeToNode(silos.Order(StringComparer.Ordinal), AdminJson.Options);
        return node;
    }

    private static Task<object?> Create(AdminCall call)
    {
        var service = ServiceOf(call);
        var transfer = TransferOf(call, isUpload: false);
        var name = call.Optional("name") is { } given ? BackupNames.Require(given) : null;
        var sink = transfer ?? service.Silo.RequireSink();
        var place = transfer is null ? $", in {sink} on {service.Silo.Name}" : "";
        return Start(call, "backup-create", "Back up the cluster", transfer, "No backup was taken.", async job =>
        {
            var backup = await service.CreateAsync(name, sink, job, job.Token);
            return (backup, $"The backup {backup.Name} has {Contents(backup)}{place}.{Omissions(backup)}");
        });
    }

    private static Task<object?> Verify(AdminCall call)
    {
        var service = ServiceOf(call);
        var name = NameOf(call);
        var id = IdOf(call);
        return Start(call, "backup-verify", $"Verify the backup {name}", null, "Nothing was changed.", async job =>
        {
            var backup = await service.VerifyAsync(name, id, job, job.Token);
            return (backup, $"{RestorePointTexts.Subject(name)} is intact. It has {Holdings(backup)}.");
        });
    }

    private static async Task<object?> DownloadAsync(AdminCall call)
    {
        // A caller that does not ask to resume may be of an earlier release, which takes only one folder.
        var name = NameOf(call);
        var resumes = IsSet(call, "resume");
        var transfer = new BackupTransfer(canRead: resumes, call.Silo.Time);
        var source = await ServiceOf(call).Peers.FindAsync(name, IdOf(call), call.Aborted);
        return await Start(call, "backup-download", $"Download the backup {name}", transfer, "", async job =>
        {
            var backup = await source.CopyAsync(name, transfer, job, job.Token, withLater: resumes);
            return (backup, $"{RestorePointTexts.Subject(name)} is copied and intact. It has {Holdings(backup)}.");
        });
    }

    private static async Task<object?> DeleteAsync(AdminCall call)
    {
        var name = NameOf(call);
        await ServiceOf(call).DeleteAsync(name, IdOf(call), call.Optional("cluster"), call.Aborted);
        return new { Name = name, Message = $"The backup {name} is deleted." };
    }

    private static Task<object?> Restore(AdminCall call)
    {
        const string Aftermath = "If it had begun to write, grains are rejected until you run it again.";
        var service = ServiceOf(call);
        var name = NameOf(call);
        var transfer = TransferOf(call, isUpload: true);
        var skip = call.Words("skip");
        var id = IdOf(call);
        var includeErased = IsSet(call, "includeErased");
        return Start(call, "restore", $"Restore the backup {name}", transfer, Aftermath, async job =>
        {
            try
            {
                var source = transfer ?? await service.Peers.FindAsync(name, id, job.Token);
                var progress = new RestoreProgress(job);
                var backup = await service.RestoreAsync(name, source, skip, includeErased, progress, job.Token);
                return (
                    backup,
                    $"{RestorePointTexts.Subject(name)} is restored: {Contents(backup)}.{Omissions(backup)}{Erasures(backup)}"
                );
            }
            catch (Exception exception)
                when (!job.Token.IsCancellationRequested
                    && service.Silo.MetadataStore.Known.Restore is { Stage: not RestoreStage.Complete }
                )
            {
                throw new AdminException(409, $"{exception.Message} Grains are rejected until a restore completes.");
            }
        });
    }

    // The job's title and messages name no key, because callers without the right to read states see them.
    private static Task<object?> ReadState(AdminCall call)
    {
        var service = ServiceOf(call);
        var name = NameOf(call);
        var id = IdOf(call);
        var transfer = TransferOf(call, isUpload: true);
        var choice = StateIdArguments.ToRead(call, "stateId", "stateName");
        var search = new BackedUpStates(call.Silo.Services, choice) { IncludesErased = IsSet(call, "includeErased") };
        return Start(call, "backup-state", $"Read a state from the backup {name}", transfer, "", async job =>
        {
            var source = transfer ?? await service.Peers.FindAsync(name, id, job.Token);
            var backup = await source.GetCompleteAsync(name, job.Token);
            job.KeepState(await search.FindAsync(source, backup, job, job.Token));
            return (backup, $"{RestorePointTexts.Subject(name)} has been searched.");
        });
    }

    private static Task<object?> ReadHistory(AdminCall call)
    {
        var now = ServiceOf(call).Silo.Time.GetUtcNow();
        var since = call.Optional("since") is { } text ? RestorePointTime.Parse(text, now) : DateTimeOffset.MinValue;
        var history = new StateHistory(call.Silo.Services, StateIdArguments.ToRead(call))
        {
            IncludesErased = IsSet(call, "includeErased"),
        };
        call.Silo.Jobs.RequireRoom();
        return Task.FromResult<object?>(
            call.StartJob("backup-history", "Read the history of a state from the backups", async job =>
            {
                job.KeepState(await history.FindAsync(since, job, job.Token));
                job.Report(job.View.Total, job.View.Total, "The backups have been searched.");
            })
        );
    }

    private static async Task<object?> TakeStateAsync(AdminCall call)
    {
        var job = await JobRoutes.FindAsync(call);
        return await call.Silo.AskAsync<JsonObject>(job.Silo, AdminRequestKind.TakeJobState, job.Id) switch
        {
            null => throw new AdminException(409, "The job has not read a state, or has already handed it out."),
            var found when found["problem"] is { } problem => throw new AdminException(
                (int)problem["status"]!,
                $"{problem["detail"]}"
            ),
            var found => found,
        };
    }

    private static async Task<object?> NextAsync(AdminCall call) =>
        await (await RelayOfAsync(call)).NextAsync(call.Optional("failure"));

    private static async Task<object?> ServeAsync(AdminCall call)
    {
        await (await RelayOfAsync(call)).ServeAsync(call.Context);
        return Results.Empty;
    }

    private static Task<object?> Start(
        AdminCall call,
        string kind,
        string title,
        BackupTransfer? transfer,
        string aftermath,
        Func<Job, Task<(RaftBackup Backup, string Message)>> work
    )
    {
        call.Silo.Jobs.RequireRoom();
        var started = call.StartJob(kind, title, async job =>
        {
            job.Aftermath = aftermath;
            try
            {
                var (backup, message) = await work(job);
                job.SetResult(backup);
                job.Report(job.View.Total, job.View.Total, message);
            }
            finally
            {
                transfer?.End();
            }
        });
        started.Transfer = transfer;
        return Task.FromResult<object?>(started);
    }

    private static string NameOf(AdminCall call) => BackupNames.Require(call.Required("name"));

    private static BackupTransfer? TransferOf(AdminCall call, bool isUpload) =>
        IsSet(call, "transfer")
            ? new BackupTransfer(canRead: isUpload, call.Silo.Time)
            {
                ListsErasures = isUpload && IsSet(call, "listsErasures"),
            }
            : null;

    public static bool IsSet(AdminCall call, string argument) =>
        call.Optional(argument) switch
        {
            null or "false" => false,
            "true" => true,
            _ => throw new AdminException(400, $"The argument '{argument}' must be true or false."),
        };

    private static async Task<TransferRelay> RelayOfAsync(AdminCall call) =>
        new(call.Silo, await JobRoutes.FindAsync(call));

    private static string Contents(RaftBackup backup) =>
        string.Join(
            " and ",
            backup
                .Parts.GroupBy(part => part.Kind)
                .Select(kind => MessageText.Count(kind.Sum(part => part.Records), kind.Key.TrimEnd('s')))
                .DefaultIfEmpty("nothing")
        ) + $" as of {RestorePointTime.Show(backup.Time)}";

    private static string Holdings(RaftBackup backup) => RestorePointTexts.Holdings(backup, Contents(backup));

    private static string Erasures(RaftBackup restored) =>
        (
            restored.RepeatedErasures == 0
                ? ""
                : $" It has repeated {MessageText.Count(restored.RepeatedErasures, "erasure")} that came after the backup."
        ) + $" {restored.ErasureWarning}".TrimEnd();

    private static string Omissions(RaftBackup backup) =>
        (RestorePointTexts.Elsewhere(backup.Parts) is { } lacking ? $" It lacks {lacking}." : "")
        + (
            backup.LeftOut.Count == 0
                ? ""
                : $" The application's own groups are not in the backup: {string.Join(", ", backup.LeftOut)}."
        );
}
