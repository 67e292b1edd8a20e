using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Admin;

/// <summary>Lists, queries, verifies, rebuilds and drops the indexes of grain states.</summary>
internal sealed class IndexRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("indexes", ListAsync),
            AdminRoute.Get("indexes/one", async call => ViewOf(call, await IndexQueryArguments.FindAsync(call))),
            new("GET", "indexes/entries", AdminRights.States, QueryAsync),
            new("GET", "indexes/count", AdminRights.States, CountAsync),
            AdminRoute.Post("indexes/verify", VerifyAsync),
            AdminRoute.Post("indexes/rebuild", RebuildAsync),
            AdminRoute.Post("indexes/drop", DropAsync),
        ];

    private static async Task<object?> ListAsync(AdminCall call) =>
        new { Indexes = (await IndexQueryArguments.ListAsync(call)).ConvertAll(index => ViewOf(call, index)) };

    private static IndexView ViewOf(AdminCall call, IndexQueryArguments index) =>
        new(
            index.Provider,
            index.Status,
            call.Caller.Rights.HasFlag(AdminRights.States) ? new GrainKeys(call.Silo.Services) : null
        );

    private static async Task<object?> QueryAsync(AdminCall call)
    {
        var limit = (int)call.Number("limit", 1, StateRoutes.MaxLimit, StateRoutes.DefaultLimit);
        var index = await IndexQueryArguments.FindAsync(call);
        var keys = new GrainKeys(call.Silo.Services);
        var page = await ReaderOf(call, index)
            .ReadAsync(index.QueryOf(call), limit, call.Optional("after"), call.Aborted);
        var columns = index.Status.Columns;
        return new
        {
            Entries = page
                .Hits.Select(hit =>
                {
                    var id = new StateId(index.Provider, RecordKey.Create(hit.Record.GrainId, hit.Record.StateName));
                    var view = StateView.Of(id, keys) with { Etag = hit.Record.ETag };
                    var shown = StateValueView.Of(view, hit.Record, keys);
                    var values = columns.Zip(IndexKey.Decode(columns, hit.IndexKey.Span), ColumnText.Format).ToArray();
                    return new
                    {
                        Values = values,
                        shown.State,
                        shown.Value,
                        shown.Note,
                    };
                })
                .ToArray(),
            Next = page.NextToken,
        };
    }

    private static async Task<object?> CountAsync(AdminCall call)
    {
        var index = await IndexQueryArguments.FindAsync(call);
        if (call.Optional("sum") is not { } name)
        {
            return new { Count = await ReaderOf(call, index).CountAsync(index.QueryOf(call), call.Aborted) };
        }

        var aggregates = new Aggregates(index.Status.Name, [.. index.Status.Columns, .. index.Status.Included]);
        var plan = new TotalsPlan(GroupedBy: null, aggregates.PlaceOfNumber(name, result: null));
        var totals = await ReaderOf(call, index).TotalAsync(index.QueryOf(call), plan, call.Aborted);
        return new { Count = totals.Whole.Entries, Sum = totals.Whole.SumText };
    }

    // Every viewer sees a job, so the grains that it finds are kept apart from its message and its result.
    private static async Task<object?> VerifyAsync(AdminCall call)
    {
        var index = await FindDeclaredAsync(call);
        var keys = new GrainKeys(call.Silo.Services);
        call.Silo.Jobs.RequireRoom();
        return call.StartJob("index-verify", $"Verify the index {index}", async job =>
        {
            job.Aftermath = "";
            job.Report(0, 0, "Comparing the states with their entries.");
            RaftIndexVerification result;
            try
            {
                result = await index.Management.VerifyAsync(index.Status.Name, index.Status.Version, job.Token);
            }
            catch (RaftIndexNotReadyException)
            {
                throw new AdminException(409, "The index is not ready. 'orleans-raft index list' says why.");
            }

            job.SetResult(new { result.States, result.WrongStates });
            job.Conclude($"The index is right for {MessageText.Count(result.States, "state")}.");
            if (result.WrongStates > 0)
            {
                job.KeepState(new { Examples = IndexView.Describe(result.Examples, keys).ToArray() });
                throw new AdminException(
                    409,
                    $"The index is wrong for {result.WrongStates} of {MessageText.Count(result.States, "state")}. If a selector "
                        + "was changed, raise the index's version, or rebuild it once all silos have the new selector."
                );
            }
        });
    }

    private static async Task<object?> RebuildAsync(AdminCall call)
    {
        var index = await FindDeclaredAsync(call);
        var management = index.Management;
        var name = index.Status.Name;
        var version = index.Status.Version;
        call.Silo.Jobs.RequireRoom();
        try
        {
            await management.RebuildAsync(name, version, call.Aborted);
        }
        catch (RaftException exception)
        {
            throw new PartialChangeException("Some groups may have begun to rebuild. Repeat the request.", exception);
        }

        return call.StartJob("index-rebuild", $"Rebuild the index {index}", async job =>
        {
            job.Aftermath = "The build continues.";
            await job.WaitAsync(async () =>
            {
                var all = await management.ListAsync(job.Token);
                var now = all.FirstOrDefault(one => one.Name == name && one.Version == version)
                    ?? throw new AdminException(409, "The index was dropped.");
                return now.BuiltGroups == now.Groups && !now.IsReady && now.Failures.Count > 0
                    ? throw new AdminException(409, "A selector fails on some states. See 'orleans-raft index list'.")
                    : (
                        Math.Max(now.Groups - now.BuiltGroups, now.IsReady ? 0 : 1),
                        $"The build has visited {MessageText.Count(now.BuiltStates, "state")}."
                    );
            });
            job.Conclude($"The index {index} is ready.");
        });
    }

    private static async Task<object?> DropAsync(AdminCall call)
    {
        var index = await IndexQueryArguments.FindAsync(call, isDrop: true);
        if (index.Status.IsDeclared)
        {
            throw new AdminException(
                409,
                $"The silo {call.Silo.Local.Silo} declares the index {index}. Remove the declaration from all silos first."
            );
        }

        call.Silo.Jobs.RequireRoom();
        return call.StartJob("index-drop", $"Drop the index {index}", async job =>
        {
            job.Aftermath = "Some of its entries may be left. Drop it again.";
            job.Report(0, 0, "Deleting the entries.");
            await index.Management.DropAsync(index.Status.Name, index.Status.Version, job.Token);
            job.Conclude($"The index {index} was dropped.");
        });
    }

    private static async Task<IndexQueryArguments> FindDeclaredAsync(AdminCall call)
    {
        var index = await IndexQueryArguments.FindAsync(call);
        if (!index.Status.IsDeclared)
        {
            throw new AdminException(
                409,
                $"The silo {call.Silo.Local.Silo} does not declare the index {index}, and so lacks its selectors. Ask a "
                    + "silo that declares it."
            );
        }

        return index;
    }

    private static IIndexReader ReaderOf(AdminCall call, IndexQueryArguments index) =>
        call.Silo.Services.GetRequiredKeyedService<IIndexReader>(index.Provider);
}
