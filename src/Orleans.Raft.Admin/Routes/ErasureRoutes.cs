using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;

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
        var (erasure, grains) = await ErasureOfAsync(call);
        var items = await ServiceOf(call).FindAsync(erasure, call.Aborted);
        return new
        {
            Items = items,
            Description = $"This erases {grains}. It finds {Describe(items)}.{await DescribeIntegerKeysAsync(call)}",
            Confirmation,
        };
    }

    private static async Task<object?> EraseAsync(AdminCall call)
    {
        var (erasure, _) = await ErasureOfAsync(call);
        var erasures = ServiceOf(call);
        if (call.Optional("confirmation") != Confirmation)
        {
            throw new AdminException(400, $"An erasure can't be undone. Confirm it with confirmation={Confirmation}.");
        }

        return call.StartJob("erase", "Erase grains", async job =>
        {
            job.Aftermath = "The erasure continues. Send the same request again to wait for it.";
            var receipt = await erasures.EraseAsync(erasure, new JobProgress(job), job.Token);
            job.SetResult(receipt);
            job.Conclude(
                $"The erasure {receipt.Id} has deleted {Describe(receipt.Deleted)}. No file of any silo "
                    + "has the content. "
                    + (
                        receipt.Backups is [] ? "The silos know of no earlier backup."
                        : receipt.BackupsUntil is { } until ? $"Earlier backups have it until {until.UtcDateTime:s}Z."
                        : "Earlier backups have it until you delete them."
                    )
            );
        });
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

    private static async Task<(RaftErasure Erasure, string Grains)> ErasureOfAsync(AdminCall call)
    {
        var (erasure, grains) = call.Optional("prefix") is { } prefix
            ? PrefixOf(call, prefix)
            : await GrainOfAsync(call);
        foreach (var stream in call.Lines("streams"))
        {
            erasure = stream.Split('/', 3) is [var provider, var space, var key]
                ? erasure.WithStream(provider, StreamId.Create(space.Length == 0 ? null! : space, key))
                : throw new AdminException(400, $"The stream '{stream}' is not of the form PROVIDER/NAMESPACE/KEY.");
        }

        return (erasure, grains);
    }

    private static (RaftErasure, string) PrefixOf(AdminCall call, string prefix)
    {
        string[] ofOneGrain = ["type", "key", "programKey", "storedKey", "id"];
        if (ofOneGrain.Any(name => call.Optional(name) is not null))
        {
            throw new AdminException(400, "Give either one grain, or a 'prefix', which is for all grain types.");
        }

        return (RaftErasure.OfKeyPrefix(prefix), $"the grains of all types whose keys begin with '{prefix}'");
    }

    private static async Task<(RaftErasure, string)> GrainOfAsync(AdminCall call)
    {
        var choice = StateIdArguments.ToChange(call, "erase");
        var grain = choice.Id is { } id ? StateStore.IdOf(id.Key).GrainId : GrainId.Create(choice.Type, choice.Keys[0]);
        var erasure = RaftErasure.OfGrain(grain);
        if (!TypedGrainType.HasClass(choice.Forms, choice.Type) && !await HasDataAsync(call, choice.Type, erasure))
        {
            throw new AdminException(
                404,
                $"Nothing is stored for the grain type '{choice.Type}', so nothing was erased."
                    + TypedGrainType.Hint(choice.Forms, choice.Type)
            );
        }

        return (erasure, $"the grain {choice.Forms.Describe(grain)}");
    }

    // The class may have been removed, and may have had no state but reminders or a journal.
    private static async Task<bool> HasDataAsync(AdminCall call, string type, RaftErasure erasure)
    {
        foreach (var store in StateStore.Select(call.Silo.Services, name: null))
        {
            if ((await store.FindKindsAsync(type, call.Aborted)).Any())
            {
                return true;
            }
        }

        return (await ServiceOf(call).FindAsync(erasure, call.Aborted)).Count > 0;
    }

    // A sentence, after a blank, if the prefix matches a state with an integer key.
    private static async Task<string> DescribeIntegerKeysAsync(AdminCall call)
    {
        if (call.Optional("prefix") is not { } prefix || !char.IsAsciiHexDigitUpper(prefix[0]))
        {
            return "";
        }

        var forms = new GrainKeys(call.Silo.Services);
        foreach (var store in StateStore.Select(call.Silo.Services, name: null))
        {
            var kinds = await store.FindKindsAsync(type: null, call.Aborted);
            foreach (var kind in kinds.Where(one => forms.KindOf(one.Type) is KeyKind.Integer))
            {
                await foreach (var (_, item) in store.ScanAsync(kind.KeyOf(prefix), [], call.Aborted))
                {
                    var first = forms.Describe(StateStore.IdOf(item.Key.Span).GrainId);
                    return $" The prefix matches integer keys by their hexadecimal digits, such as {first}.";
                }
            }
        }

        return "";
    }

    private sealed class JobProgress(Job job) : IProgress<string>
    {
        public void Report(string value) => job.Report(0, total: 0, value);
    }
}
