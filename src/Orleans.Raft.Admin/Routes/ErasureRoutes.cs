using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Erasure;

namespace Orleans.Raft.Admin;

/// <summary>
/// Shows what an erasure would delete, runs it, and lists the receipts. Viewers see those and the jobs, so neither
/// names a key.
/// </summary>
internal sealed class ErasureRoutes : IAdminRoutes
{
    /// <summary>The kind of the job.</summary>
    public const string Kind = "erase";

    private const int ShownGrains = 5;

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("erasures", ListAsync),
            new("POST", "erasures/plan", AdminRights.States | AdminRights.Change, PlanAsync),
            new("POST", "erasures", AdminRights.States | AdminRights.Change, EraseAsync),
        ];

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var limit = (int)call.Number("limit", 1, 1000, fallback: 100);
        var after = (int)call.Number("after", 0, int.MaxValue - 1000, fallback: 0);
        var id = call.Optional("id");
        if (call.Silo.Services.GetService<RaftErasures>() is not { } erasures)
        {
            return new { Erasures = Array.Empty<object>(), Next = (string?)null };
        }

        var (running, completed) = await erasures.ListAsync(call.Aborted);
        running = Array.FindAll(running, job => after == 0 && IsAsked(job.Id));
        completed = Array.FindAll(completed, receipt => IsAsked(receipt.Id));
        var page = await call
            .Silo.Services.GetRequiredService<ErasureReceipts>()
            .ShowAsync(completed.Skip(after).Take(limit));
        ErasureView[] views =
        [
            .. running.Select(static job => new ErasureView(
                job.Id,
                job.Note,
                RaftErasures.ProgressOf(job),
                Receipt: null
            )),
            .. page.Select(static receipt => new ErasureView(receipt.Id, receipt.Note, Describe(receipt), receipt)),
        ];
        if (id is not null && views.Length == 0)
        {
            throw new AdminException(404, $"There is no erasure '{id}'. 'orleans-raft erase list' shows all of them.");
        }

        return new { Erasures = views, Next = completed.Length > after + limit ? $"{after + limit}" : null };

        bool IsAsked(Guid erasure) => id is null || string.Equals(id, $"{erasure}", StringComparison.OrdinalIgnoreCase);
    }

    private static async Task<object?> PlanAsync(AdminCall call)
    {
        var (erasure, grains) = await ErasureOfAsync(call);
        var forms = new GrainKeys(call.Silo.Services);
        var first = new HashSet<GrainId>();
        var items = await ServiceOf(call).FindAsync(erasure, Keep, call.Aborted);
        List<string> sentences =
        [
            items is []
                ? $"It finds nothing of {grains}. An erasure would only remove cleared states from the files, and keep "
                    + "the grains out of imports and restores."
                : $"This erases {grains}. It finds {Describe(items)}.",
        ];
        if (erasure.Target.Type is null && first.Count > 0)
        {
            sentences.Add($"The first grains are {string.Join(", ", first.Select(forms.Describe))}.");
        }

        if (await FindMissedAsync(call, erasure.Target) is { } missed)
        {
            sentences.Add($"It does not erase {forms.Describe(missed)}, whose key lacks the prefix's last character.");
        }

        foreach (var stream in erasure.Target.Streams)
        {
            sentences.Add(await DescribeAsync(call, stream));
        }

        return new
        {
            Items = items,
            Description = string.Join(' ', sentences) + await DescribeIntegerKeysAsync(call),
            Confirmation = ConfirmationOf(erasure),
        };

        void Keep(GrainId grain)
        {
            if (first.Count < ShownGrains)
            {
                first.Add(grain);
            }
        }
    }

    private static async Task<object?> EraseAsync(AdminCall call)
    {
        var (erasure, _) = await ErasureOfAsync(call);
        var erasures = ServiceOf(call);
        var confirmation = ConfirmationOf(erasure);
        if (call.Optional("confirmation") != confirmation)
        {
            throw new AdminException(400, $"An erasure can't be undone. Confirm it with confirmation={confirmation}.");
        }

        return call.StartJob(Kind, "Erase grains", async job =>
        {
            job.Aftermath = "The erasure continues, and 'orleans-raft erase list' shows it.";
            var id = await erasures.BeginAsync(erasure, job.Token);
            job.SetResult(new { Id = id });
            var receipt = await erasures.WaitAsync(id, new JobProgress(job), job.Token);
            job.SetResult(receipt);
            job.Conclude(Describe(receipt));
        });
    }

    // A silo of 0.7.0 ignores the types, and would erase all. It rejects the second word.
    private static string ConfirmationOf(RaftErasure erasure) => erasure.Target.Types is null ? "erase" : "erase-types";

    // A tenant's own grain often has the key "tenant-7", and the others "tenant-7/…".
    private static async Task<GrainId?> FindMissedAsync(AdminCall call, ErasureTarget target)
    {
        if (target.Type is not null || target.Key.Length < 2 || !IsSeparator((char)target.Key[^1]))
        {
            return null;
        }

        var shorter = target with { Key = target.Key[..^1] };
        foreach (var provider in call.Silo.Services.GetRequiredService<ErasedItems>().Providers)
        {
            var found = await provider
                .ReadAsync(shorter, call.Aborted)
                .FirstOrDefaultAsync(item => item.Grain.Key.AsSpan().Length == shorter.Key.Length, call.Aborted);
            if (found is not null)
            {
                return found.Grain;
            }
        }

        return null;

        static bool IsSeparator(char last) => char.IsAscii(last) && !char.IsLetterOrDigit(last);
    }

    private static async Task<string> DescribeAsync(AdminCall call, ErasedStream stream)
    {
        var providers = call.Silo.Services.GetRequiredService<ErasedItems>().StreamProviders;
        var (events, undelivered) = await providers
            .First(one => one.Name == stream.Provider)
            .CountAsync(stream.Id, call.Aborted);
        var name =
            $"{stream.Provider}/{Encoding.UTF8.GetString(stream.Namespace)}/{Encoding.UTF8.GetString(stream.Key)}";
        return events == 0
            ? $"The stream {name} has no events."
            : $"The stream {name} has {MessageText.Count(events, "event")}, and {undelivered} would be dropped undelivered.";
    }

    private static string Describe(RaftErasureReceipt receipt)
    {
        var outcome = receipt.Deleted is []
            ? $"Nothing was found, so the erasure {receipt.Id} has deleted nothing."
            : $"The erasure {receipt.Id} has deleted {Describe(receipt.Deleted)}. No file of any silo has the content.";
        if (receipt.Backups is [])
        {
            return $"{outcome} The silos know of no earlier backup.";
        }

        var until = receipt.BackupsUntil is { } time ? $"{time.UtcDateTime:s}Z" : "you delete them";
        return $"{outcome} Earlier backups {(receipt.Deleted is [] ? "may have data" : "have it")} until {until}.";
    }

    private static string Describe(IReadOnlyList<RaftErasedItems> items) =>
        string.Join(", ", items.Select(static one => $"{MessageText.Count(one.Count, one.Kind[..^1])} of {one.Owner}"));

    private static RaftErasures ServiceOf(AdminCall call) =>
        call.Silo.Services.GetService<RaftErasures>()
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

        foreach (var (argument, areKept) in new[] { ("onlyTypes", false), ("keepTypes", true) })
        {
            var names = call.Lines(argument);
            if (names.Length > 0)
            {
                var types = await TypesOfAsync(call, names);
                erasure = areKept ? erasure.KeepingTypes(types) : erasure.OnlyTypes(types);
                grains += $", {(areKept ? "except" : "but only")} those of {string.Join(", ", names)}";
            }
        }

        return (call.Optional("note") is { } note ? erasure.WithNote(note) : erasure, grains);
    }

    private static async Task<GrainType[]> TypesOfAsync(AdminCall call, string[] names)
    {
        var forms = new GrainKeys(call.Silo.Services);
        foreach (var name in names)
        {
            if (!TypedGrainType.HasClass(forms, name) && !await HasStatesAsync(call, name))
            {
                throw UnknownType(forms, name);
            }
        }

        return Array.ConvertAll(names, GrainType.Create);
    }

    private static (RaftErasure, string) PrefixOf(AdminCall call, string prefix)
    {
        string[] ofOneGrain = ["type", "key", "programKey", "storedKey", "id"];
        if (ofOneGrain.Any(name => call.Optional(name) is not null))
        {
            throw new AdminException(400, "Give either one grain, or a 'prefix', which is for all grain types.");
        }

        return (RaftErasure.OfKeyPrefix(prefix), $"the grains whose keys begin with '{prefix}'");
    }

    private static async Task<(RaftErasure, string)> GrainOfAsync(AdminCall call)
    {
        var choice = StateIdArguments.ToChange(call, "erase");
        var grain = choice.Id is { } id ? StateStore.IdOf(id.Key).GrainId : GrainId.Create(choice.Type, choice.Keys[0]);
        var erasure = RaftErasure.OfGrain(grain);

        // The class may have been removed, and may have had no state but reminders or a journal.
        if (
            !TypedGrainType.HasClass(choice.Forms, choice.Type)
            && !await HasStatesAsync(call, choice.Type)
            && await ServiceOf(call).FindAsync(erasure, call.Aborted) is []
        )
        {
            throw UnknownType(choice.Forms, choice.Type);
        }

        return (erasure, $"the grain {choice.Forms.Describe(grain)}");
    }

    private static AdminException UnknownType(GrainKeys forms, string type) =>
        new(
            404,
            $"Nothing is stored for the grain type '{type}', so nothing was erased.{TypedGrainType.Hint(forms, type)}"
        );

    private static async Task<bool> HasStatesAsync(AdminCall call, string type)
    {
        foreach (var store in StateStore.Select(call.Silo.Services, name: null))
        {
            if ((await store.FindKindsAsync(type, call.Aborted)).Any())
            {
                return true;
            }
        }

        return false;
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

    /// <summary>An erasure in the list. It has no receipt while it is running.</summary>
    private sealed record ErasureView(Guid Id, string? Note, string Message, RaftErasureReceipt? Receipt);

    private sealed class JobProgress(Job job) : IProgress<string>
    {
        public void Report(string value) => job.Report(0, total: 0, value);
    }
}
