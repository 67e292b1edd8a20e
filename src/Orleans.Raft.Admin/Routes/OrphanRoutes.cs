using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Admin;

/// <summary>Counts and deletes the reminders, durable jobs, subscriptions or states of a grain type that no silo has.</summary>
internal sealed class OrphanRoutes : IAdminRoutes
{
    private const string Route = "orphans/{kind}/drop";
    private const string States = "states";
    private const int StepItems = 128;

    // The tool and the console wait at least twice as long for an answer.
    private static readonly TimeSpan CountLimit = TimeSpan.FromSeconds(10);

    private static readonly OrphanKind[] Kinds = [OrphanKind.Reminders, OrphanKind.Jobs, OrphanKind.Subscriptions];

    public IEnumerable<AdminRoute> Routes =>
        [
            new("GET", Route, AdminRights.States, PlanAsync),
            new("POST", Route, AdminRights.Change | AdminRights.States, DropAsync),
        ];

    private static async Task<object?> PlanAsync(AdminCall call)
    {
        var orphans = await ChooseAsync(call);
        var count = 0L;
        var isComplete = true;
        using var limit = new CancellationTokenSource(CountLimit, call.Silo.Time);
        await using var abort = call.Aborted.Register(limit.Cancel);
        try
        {
            await foreach (var item in orphans.ReadAsync(limit.Token))
            {
                limit.Token.ThrowIfCancellationRequested();
                count += orphans.Includes(item.Type) ? 1 : 0;
            }
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested && !call.Aborted.IsCancellationRequested)
        {
            isComplete = false;
        }

        var isEmpty = isComplete && count == 0;
        var description = $"There are no {orphans.Noun}s {orphans.Owner}.";
        if (!isEmpty)
        {
            await RequireEvidenceAsync(call, orphans);
            description = isComplete
                ? $"This deletes {orphans.Describe(count)} for good."
                : $"This deletes at least {orphans.Describe(count)} for good. The count was stopped after {CountLimit.TotalSeconds} s.";
        }

        return new
        {
            Count = count,
            IsComplete = isComplete,
            Description = description,
            Warning = isEmpty ? null : orphans.Classes.Look().DescribeDoubts(orphans.Type, orphans.StateName),
            Confirmation = isEmpty ? null : $"{orphans.Type}",
        };
    }

    private static async Task<object?> DropAsync(AdminCall call)
    {
        var orphans = await ChooseAsync(call);
        if (call.Required("confirmation") != $"{orphans.Type}")
        {
            throw new AdminException(400, "The argument 'confirmation' must repeat the grain type.");
        }

        await RequireEvidenceAsync(call, orphans);
        var silo = call.Silo;
        var expected = call.Number("count", 0, long.MaxValue, fallback: 0);
        return call.StartJob("orphan-drop", $"Delete the {orphans.Noun}s {orphans.Owner}", job =>
            DeleteAsync(silo, orphans, expected, job)
        );
    }

    // Without evidence that no code opens the states, the operator must name those that are given up.
    private static async Task RequireEvidenceAsync(AdminCall call, Orphans orphans)
    {
        var loss = orphans.StateName is null ? $"{orphans.Type}" : $"{orphans.Type}/{orphans.StateName}";
        if (orphans.Kind != States || call.Optional("giveUp") == loss)
        {
            return;
        }

        var classes = orphans.Classes.Look();
        foreach (var store in orphans.Stores)
        {
            if (
                !(await store.FindRemovedAsync(classes, call.Aborted))(orphans.Type)
                && await orphans.FindKindsAsync(store, call.Aborted) is [_, ..]
            )
            {
                throw new AdminException(
                    409,
                    $"Nothing was deleted, because the application may open the states {orphans.Owner} at run time: "
                        + (
                            classes.RunsClass(orphans.Type)
                                ? "their class still runs"
                                : "no release is known to have had such a class"
                        )
                        + $". If no code reads them, add --give-up {loss}."
                );
            }
        }
    }

    private static async Task DeleteAsync(AdminSilo silo, Orphans orphans, long expected, Job job)
    {
        Pacer.EnterBackground();
        job.Aftermath = "What it has deleted stays deleted. Run it again for the rest.";
        var deleted = 0L;
        var missed = 0L;
        var began = silo.Time.GetTimestamp();
        await foreach (var step in orphans.ReadAsync(job.Token).Chunk(StepItems))
        {
            // A rollback may bring the class back (docs/safety/console.md#orphans).
            orphans.RequireUnused(
                orphans.Classes.Look(),
                $"The job has stopped after deleting {orphans.Describe(deleted)}."
            );
            var done = await ImportRun.RunAsync(
                step.Where(item => orphans.Includes(item.Type)).ToAsyncEnumerable(),
                static async (item, token) =>
                    await item.DeleteAsync(token) ? ImportOutcome.Cleared : ImportOutcome.Kept,
                progress: null,
                job.Token,
                parallelism: StepItems
            );
            deleted += done.Cleared;
            missed += done.Kept;
            job.Report(deleted, deleted <= expected ? expected : 0, $"Deleted {orphans.Describe(deleted)}.");
            await silo.Local.Opened.Pacer.RestAsync(silo.Time.GetElapsedTime(began), job.Token);
            began = silo.Time.GetTimestamp();
        }

        if (orphans.Kind != States)
        {
            await silo.AskAllAsync<object>(AdminRequestKind.OrphansDeleted, $"{orphans.Kind} {orphans.Type}");
        }

        job.SetResult(new { Deleted = deleted, Missed = missed });
        job.Conclude(
            $"Deleted {orphans.Describe(deleted)}."
                + (
                    missed == 0
                        ? ""
                        : $" Another {missed} had changed or were gone. Run it again to see whether any are left."
                )
        );
    }

    private static async Task<Orphans> ChooseAsync(AdminCall call)
    {
        var services = call.Silo.Services;
        var kind = call.Required("kind");
        var noun =
            kind == States
                ? "state"
                : Array.Find(Kinds, one => one.Name == kind)?.Noun
                    ?? throw new AdminException(
                        404,
                        $"The kind must be {string.Join(", ", Kinds.Select(one => one.Name))} or {States}."
                    );
        var sources = services.GetServices<IOrphanSource>().Where(one => one.Kind.Name == kind).ToArray();
        var provider = call.Optional("provider");
        var stores = kind == States ? StateStore.Select(services, provider) : [];
        if (sources.Length + stores.Length == 0)
        {
            throw new AdminException(404, $"This silo keeps no {noun}s in Raft. Ask a silo that does.");
        }

        var type = GrainType.Create(call.Required("type"));
        var name = kind == States ? call.Optional("name") : null;
        var orphans = new Orphans(services.GetRequiredService<GrainClasses>(), kind, noun, type, name)
        {
            Sources = sources,

            // A provider that has moved out has no states of its own. If it is named, its listing says so.
            Stores = Array.FindAll(stores, store =>
                provider is not null
                || ClusterMetadataStore.Of(services)?.Known.MoveOf(store.Provider) is not { IsWhole: false }
            ),
        };
        orphans.RequireUnused(await orphans.Classes.RefreshAsync(call.Aborted), "Nothing was deleted.");
        return orphans;
    }

    private sealed record Orphans(GrainClasses Classes, string Kind, string Noun, GrainType Type, string? StateName)
    {
        public required IOrphanSource[] Sources { get; init; }

        public required StateStore[] Stores { get; init; }

        public string Owner => $"{(StateName is null ? "" : $"named '{StateName}' ")}of the grain type '{Type}'";

        public string Describe(long count) => $"{MessageText.Count(count, Noun)} {Owner}";

        // A generic type without arguments stands for all its constructions.
        public bool Includes(GrainType stored) => stored == Type || GrainClasses.DefinitionOf(stored) == Type;

        public void RequireUnused(GrainClasses.View view, string outcome)
        {
            if (view.WhyNeeded(Type, StateName) is { } reason)
            {
                throw new AdminException(409, $"{outcome} {reason}");
            }
        }

        public async Task<StateKind[]> FindKindsAsync(StateStore store, CancellationToken cancellationToken) =>
            [
                .. (await store.FindKindsAsync(null, cancellationToken)).Where(kind =>
                    Includes(GrainType.Create(kind.Type)) && (StateName ?? kind.Name) == kind.Name
                ),
            ];

        // Has items of other types too, so that a long search for a few can be paced and cancelled.
        public IAsyncEnumerable<GrainItem> ReadAsync(CancellationToken cancellationToken) =>
            Sources
                .ToAsyncEnumerable()
                .SelectMany(source => source.ReadAsync(cancellationToken))
                .Concat(
                    Stores
                        .ToAsyncEnumerable()
                        .SelectMany<StateStore, StateKind>(
                            async (store, _) => await FindKindsAsync(store, cancellationToken)
                        )
                        .SelectMany(kind => kind.Store.ReadItemsAsync(kind, cancellationToken))
                );
    }
}
