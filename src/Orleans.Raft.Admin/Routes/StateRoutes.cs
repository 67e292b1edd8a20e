using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>Lists, exports, shows, rewrites and clears grain states.</summary>
internal sealed class StateRoutes : IAdminRoutes
{
    public const int DefaultLimit = 100;
    public const int MaxLimit = 1000;

    // A page of an export ends with the state that exceeds this.
    private const int MaxExportBytes = 4 << 20;

    public IEnumerable<AdminRoute> Routes =>
        [
            new("GET", "state-types", AdminRights.States, ListKindsAsync),
            new("GET", "states", AdminRights.States, ListAsync),
            new("GET", "states/export", AdminRights.States, ExportAsync),
            new("GET", "states/lines", AdminRights.States, StreamAsync),
            new("POST", "states/changes", AdminRights.States | AdminRights.Change, ReadChangesAsync),
            new("GET", "state", AdminRights.States, GetAsync),
            new("POST", "state/clear", AdminRights.States | AdminRights.Change, ClearAsync),
            new("POST", "state/rewrite", AdminRights.States | AdminRights.Change, RewriteAsync),
            new("POST", "state/accept-loss", AdminRights.States | AdminRights.Change, AcceptLossAsync),
        ];

    private static async Task<object?> ListKindsAsync(AdminCall call) => new { Types = await KindsAsync(call) };

    // The kinds that match the arguments provider, type and name, in the order of their keys.
    private static async Task<List<StateKind>> KindsAsync(AdminCall call)
    {
        var type = call.Optional("type");
        var name = call.Optional("name");
        var kinds = new List<StateKind>();
        foreach (var store in StateStore.Select(call.Silo.Services, call.Optional("provider")))
        {
            kinds.AddRange(
                type is not null && name is not null
                    ? [new StateKind(store, type, name)]
                    : await store.FindKindsAsync(type, call.Aborted)
            );
        }

        return kinds.FindAll(kind => name is null || kind.Name == name);
    }

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var limit = (int)call.Number("limit", 1, MaxLimit, DefaultLimit);
        var states = await ScanAsync(call, new GrainKeys(call.Silo.Services))
            .Select(found => found.View)
            .Take(limit + 1)
            .ToListAsync(call.Aborted);
        return new { States = states.Take(limit), Next = states.Count > limit ? states[limit - 1].Id : null };
    }

    private static async Task<object?> ExportAsync(AdminCall call)
    {
        var limit = call.Number("limit", 1, MaxLimit, DefaultLimit);
        var keys = new GrainKeys(call.Silo.Services);
        var lines = new ExportedLines(keys);
        var states = new List<StateValueView>();
        var bytes = 0L;
        await foreach (var (view, read) in ScanAsync(call, keys))
        {
            if (states.Count == limit || bytes > MaxExportBytes)
            {
                return new { States = states, Next = states[^1].State.Id };
            }

            if (await read() is { } record)
            {
                states.Add(lines.Of(view, record));
                bytes += record.Payload.Length;
            }
        }

        return new { States = states, Next = (string?)null };
    }

    private static Task<object?> StreamAsync(AdminCall call)
    {
        var stopping = call.Silo.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        return Task.FromResult<object?>(new ExportStream(ReadLinesAsync(call), call.Silo.Time, stopping));
    }

    private static async IAsyncEnumerable<StateValueView> ReadLinesAsync(AdminCall call)
    {
        var keys = new GrainKeys(call.Silo.Services);
        var lines = new ExportedLines(keys);
        await foreach (var (view, read) in ScanAsync(call, keys))
        {
            if (await read() is { } record)
            {
                yield return lines.Of(view, record);
            }
        }
    }

    // A cursor may be too long for a URL.
    private static async Task<object?> ReadChangesAsync(AdminCall call)
    {
        var providers = StateStore
            .Select(call.Silo.Services, call.Optional("provider"))
            .Select(static one => one.Provider)
            .ToList();
        var candidates = providers.Count == 1 ? providers : providers.FindAll(static one => one != "PubSubStore");
        if (candidates is not [var provider])
        {
            throw new AdminException(
                400,
                $"Each provider has a state feed of its own. Name one of: {MessageText.List(providers)}."
            );
        }

        var catalog = call.Silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(provider);
        var page = await catalog.ChangesAsync(call.Optional("cursor"), call.Aborted);
        var keys = new GrainKeys(call.Silo.Services);
        var lines = new ExportedLines(keys);
        var changes = page.Changes.ToLookup(static one => one.Record is not null);
        return new
        {
            page.IsReset,
            States = changes[true].Select(one => lines.Of(ViewOf(one), one.Record!)).ToList(),
            Cleared = changes[false].Select(ViewOf).ToList(),
            page.Cursor,
            page.HasMore,
        };

        StateView ViewOf(RaftChangedState change) =>
            StateView.Of(new StateId(provider, RecordKey.Create(change.GrainId, change.StateName)), keys) with
            {
                Etag = change.Record?.ETag,
                Bytes = change.Record?.Payload.Length ?? 0,
            };
    }

    // The states that match a listing's arguments, from its cursor on.
    private static async IAsyncEnumerable<ListedState> ScanAsync(AdminCall call, GrainKeys keys)
    {
        var after = call.Optional("after") is { } cursor ? StateId.Parse(cursor) : null;
        var prefix = call.Optional("prefix") ?? "";
        var written = call.Optional("programKey");
        foreach (var kind in await KindsAsync(call))
        {
            var order = after is null ? 1 : string.CompareOrdinal(kind.Provider, after.Provider);
            var keyKind = keys.KindOf(kind.Type);

            // A key sorts directly before the compound keys that extend it.
            IEnumerable<string> starts = [];
            if (order >= 0)
            {
                starts = written is null
                    ? [prefix]
                    : GrainKeys.ToStored(keyKind, written).Order(StringComparer.Ordinal);
            }

            foreach (var start in starts)
            {
                var found = kind.Store.ScanAsync(kind.KeyOf(start), order == 0 ? after!.Key : [], call.Aborted);
                await foreach (var (group, item) in found)
                {
                    var view = StateView.Of(new StateId(kind.Provider, item.Key.ToArray()), keys) with
                    {
                        Group = $"{group}",
                        Etag = item.Record.Version.ToString(),
                        Bytes = item.Record.StateBytes,
                    };
                    if (written is not null && !GrainKeys.Extends(keyKind, view.Key, start))
                    {
                        break;
                    }

                    var isWanted = written is null || view.Key.StartsWith(prefix, StringComparison.Ordinal);
                    if (isWanted && await SettleAsync(kind.Store, view, group, item, call.Aborted) is { } listed)
                    {
                        yield return listed;
                    }
                }
            }
        }
    }

    // Null for a state without a value. Only the payload of a transactional one tells, and a list shows damaged ones too.
    private static async ValueTask<ListedState?> SettleAsync(
        StateStore store,
        StateView view,
        RaftGroupId group,
        KeyedRecord item,
        CancellationToken cancellationToken
    )
    {
        if (!store.Access.IsTransactional(StateStore.IdOf(item.Key.Span)) || item.Record.Damage is not null)
        {
            return new(view, () => store.SettleAsync(group, item, cancellationToken));
        }

        if (await store.SettleAsync(group, item, cancellationToken) is not { } record)
        {
            return null;
        }

        var settled = view with { Etag = record.ETag, Bytes = record.Payload.Length };
        return new(settled, () => Task.FromResult<RaftStateRecord?>(record));
    }

    private static async Task<object?> GetAsync(AdminCall call)
    {
        var choice = StateIdArguments.ToRead(call);
        var (store, id, record) = await FindAsync(call, choice);
        var view = StateView.Of(id, choice.Forms) with
        {
            Group = $"{await store.GroupOfAsync(record, call.Aborted)}",
            Etag = record.ETag,
        };
        return StateValueView.Of(view, record, choice.Forms) with { Ambiguity = choice.Ambiguity };
    }

    private static async Task<object?> ClearAsync(AdminCall call)
    {
        var etag = call.Required("etag");
        var choice = StateIdArguments.ToChange(call, "state clear");
        var (store, id, record) = await FindAsync(call, choice);
        var found = await store.Access.ReadForChangeAsync(StateStore.IdOf(id.Key), call.Aborted);
        if (found.Precondition.ToETag() != etag || !await store.Access.TryClearAsync(found, CancellationToken.None))
        {
            throw new AdminException(
                409,
                "The state has changed since it was read, so it was not cleared. Read it again."
            );
        }

        var aftermath = await StateWriteRoutes.DeactivateAsync(store, record.GrainId);
        return new
        {
            Message = $"The state '{record.StateName}' of {StateView.Of(id, choice.Forms).Grain} was cleared.{aftermath}",
        };
    }

    private static async Task<object?> RewriteAsync(AdminCall call)
    {
        var type = call.Required("type");
        var name = call.Optional("name");
        var kinds = new List<StateKind>();
        foreach (var store in StateStore.Select(call.Silo.Services, call.Optional("provider")))
        {
            kinds.AddRange(
                (await store.FindKindsAsync(type, call.Aborted)).Where(one => (name ?? one.Name) == one.Name)
            );
        }

        var kind = kinds switch
        {
            [var only] => only,
            [] => throw new AdminException(
                404,
                $"No grain of the type '{type}' has such a state. 'orleans-raft state types' lists the types "
                    + "and the names."
            ),
            _ => throw new AdminException(
                400,
                $"The grain type '{type}' has several kinds of states: "
                    + $"{MessageText.List(kinds.Select(one => $"'{one.Name}' in {one.Provider}"))}. Give the "
                    + "name and the provider."
            ),
        };
        var catalog = call.Silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(kind.Provider);
        return call.StartJob(
            "state-rewrite",
            $"Rewrite the states '{kind.Name}' of {type} in {kind.Provider}",
            async job =>
            {
                job.Aftermath = "Run it again for the remaining states.";
                var progress = new RewriteProgress(job);
                var done = await catalog.RewriteAsync(GrainType.Create(type), kind.Name, progress, job.Token);
                progress.Advice = ((RaftStorageCatalog)catalog).FindObsolete(GrainType.Create(type), kind.Name);
                progress.Report(done);
                job.SetResult(new { Rewritten = done.Written, done.Kept });
            }
        );
    }

    private static async Task<object?> AcceptLossAsync(AdminCall call)
    {
        var change = call.Required("change");
        var isKnown = false;
        foreach (var store in StateStore.Select(call.Silo.Services, call.Optional("provider")))
        {
            var catalog = call.Silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(store.Provider);
            isKnown |= await ((RaftStorageCatalog)catalog).AcceptLossAsync(change, call.Aborted);
        }

        return isKnown
            ? new { Message = $"The values that {change} names are lost with the next write of their states." }
            : throw new AdminException(
                404,
                $"No release has stored what '{change}' names. Copy the name from the error, with the part after the @."
            );
    }

    private static async Task<(StateStore Store, StateId Id, RaftStateRecord Record)> FindAsync(
        AdminCall call,
        StateIdArguments choice
    )
    {
        StateId[] candidates = choice.Id is { } exact
            ? [exact]
            :
            [
                .. from kind in await KindsAsync(call)
                from key in choice.Keys
                select new StateId(kind.Provider, kind.KeyOf(key)),
            ];
        var found = new List<(StateId, (StateStore, StateId, RaftStateRecord))>();
        foreach (var id in candidates)
        {
            var store = StateStore.Select(call.Silo.Services, id.Provider).Single();
            await store.Access.SteadyAsync(StateStore.IdOf(id.Key), call.Aborted);
            if (await store.ReadAsync(id.Key, call.Aborted) is { } record)
            {
                found.Add((id, (store, id, record)));
            }
        }

        return candidates.Length > 0
            ? choice.Single(found)
            : throw new AdminException(
                404,
                $"No grain of the type '{choice.Type}' has a state.{TypedGrainType.Hint(choice.Forms, choice.Type)}"
            );
    }

    private sealed record ListedState(StateView View, Func<Task<RaftStateRecord?>> Read);

    private sealed class RewriteProgress(Job job) : IProgress<RaftImportProgress>
    {
        public string? Advice { get; set; }

        public void Report(RaftImportProgress value) =>
            job.Report(
                value.Read,
                total: 0,
                $"Rewrote {MessageText.Count(value.Written, "state")}, and {value.Kept} had the present form already. {Advice}".TrimEnd()
            );
    }
}
