using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>Shows what an erasure would delete, and runs it. Its job names no key, since viewers see jobs.</summary>
internal sealed class ErasureRoutes : IAdminRoutes
{
    private const string Confirmation = "erase";

    public IEnumerable<AdminRoute> Routes =>
        [
            new("POST", "erasures/plan", AdminRights.States | AdminRights.Change, PlanAsync),
            new("POST", "erasures", AdminRights.States | AdminRights.Change, EraseAsync),
        ];

    private static async Task<object?> PlanAsync(AdminCall call)
    {
        var (erasure, grains) = ErasureOf(call);
        var items = await ServiceOf(call).FindAsync(erasure, call.Aborted);
        return new
        {
            Items = items,
            Description = $"This erases {grains}. It finds {Describe(items)}.",
            Confirmation,
        };
    }

    private static Task<object?> EraseAsync(AdminCall call)
    {
        var (erasure, _) = ErasureOf(call);
        var erasures = ServiceOf(call);
        if (call.Optional("confirmation") != Confirmation)
        {
            throw new AdminException(400, $"An erasure can't be undone. Confirm it with confirmation={Confirmation}.");
        }

        return Task.FromResult<object?>(call.StartJob("erase", "Erase grains", async job =>
            {
                job.Aftermath = "The erasure continues. Send the same request again to wait for it.";
                var receipt = await erasures.EraseAsync(erasure, new JobProgress(job), job.Token);
                job.SetResult(receipt);
                job.Conclude(
                    $"The erasure {receipt.Id} has deleted {Describe(receipt.Deleted)}. No file of any silo "
                        + "has the content. "
                        + (
                            receipt.Backups is [] ? "The silos know of no earlier backup."
                            : receipt.BackupsUntil is { } until
                                ? $"Earlier backups have it until {until.UtcDateTime:s}Z."
                            : "Earlier backups have it until you delete them."
                        )
                );
            }));
    }

    private static string Describe(IReadOnlyList<RaftErasedItems> items) =>
        items is []
            ? "nothing"
            : string.Join(
                ", ",
                items.Select(static one => $"{MessageText.Count(one.Count, one.Kind[..^1])} of {one.Owner}")
            );

    private static IRaftErasures ServiceOf(AdminCall call) =>
        call.Silo.Services.GetService<IRaftErasures>()
        ?? throw new AdminException(404, "This silo has no Raft storage provider.");

    private static (RaftErasure Erasure, string Grains) ErasureOf(AdminCall call)
    {
        var (erasure, grains) =
            call.Optional("prefix") is not { } prefix ? GrainOf(call)
            : (call.Optional("type") ?? call.Optional("key") ?? call.Optional("programKey") ?? call.Optional("id"))
                is null
                ? (RaftErasure.OfKeyPrefix(prefix), $"the grains of all types whose keys begin with '{prefix}'")
            : throw new AdminException(400, "Give either one grain, or a 'prefix', which is for all grain types.");
        foreach (var stream in call.Lines("streams"))
        {
            erasure = stream.Split('/', 3) is [var provider, var space, var key]
                ? erasure.WithStream(provider, StreamId.Create(space.Length == 0 ? null! : space, key))
                : throw new AdminException(400, $"The stream '{stream}' is not of the form PROVIDER/NAMESPACE/KEY.");
        }

        return (erasure, grains);
    }

    private static (RaftErasure, string) GrainOf(AdminCall call)
    {
        var choice = StateIdArguments.Of(call);
        var grain =
            choice.Id is { } id && Storage.Records.RecordKey.TryParse(id.Key, out var exact, out _) ? exact
            : choice.Keys is [var key] ? GrainId.Create(choice.Type, key)
            : throw new AdminException(
                409,
                $"This silo does not know the kind of key of '{choice.Type}'. Give the stored key."
            );
        return (RaftErasure.OfGrain(grain), $"the grain {choice.Forms.Describe(grain)}");
    }

    private sealed class JobProgress(Job job) : IProgress<string>
    {
        public void Report(string value) => job.Report(0, total: 0, value);
    }
}
