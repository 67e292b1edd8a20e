using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Admin;

/// <summary>Lists the queues of streams, and resolves failing deliveries and dead letters.</summary>
internal sealed class StreamRoutes : IAdminRoutes
{
    // The ids of streams are often the keys of grains.
    private const AdminRights Read = AdminRights.States;
    private const AdminRights Change = AdminRights.States | AdminRights.Change;

    public IEnumerable<AdminRoute> Routes =>
        [
            new("GET", "streams", Read, ListAsync),
            new("GET", "streams/failing", Read, ListFailingAsync),
            new("GET", "streams/event", Read, ShowAsync),
            new("POST", "streams/skip", Change, SkipAsync),
            new("POST", "streams/park", Change, ParkAsync),
            new("POST", "streams/unsubscribe", Change, UnsubscribeAsync),
            new("GET", "letters", Read, ListLettersAsync),
            new("POST", "letters/republish", Change, RepublishAsync),
            new("POST", "letters/purge", Change, DeleteAsync),
        ];

    /// <summary>Events with the names of their types.</summary>
    public static object Typed(IEnumerable<object?> events) =>
        events.Select(static one => new { Type = one?.GetType().ToString(), Value = one });

    /// <summary>A value of the application as JSON, or why it has none.</summary>
    public static (JsonElement? Value, string? Note) ToJson(Func<object> read)
    {
        try
        {
            return (StateJson.Of(read()), null);
        }
        catch (Exception exception)
        {
            // An event's own properties may throw anything.
            return (null, exception.Message);
        }
    }

    private static StreamQueues[] Chosen(AdminCall call)
    {
        var all = call
            .Silo.Services.GetServices<StreamQueues>()
            .OrderBy(static one => one.Name, StringComparer.Ordinal);
        var name = call.Optional("provider");
        var chosen = all.Where(one => name is null || one.Name == name).ToArray();
        return name is not null && chosen.Length == 0
            ? throw new AdminException(404, $"There is no Raft stream provider named '{name}'.")
            : chosen;
    }

    public static string Only(AdminCall call) =>
        Chosen(call) switch
        {
            [var only] => only.Name,
            [] => throw new AdminException(404, "This cluster has no Raft stream provider."),
            var all => throw new AdminException(
                400,
                $"Name the provider: {string.Join(", ", all.Select(static one => one.Name))}."
            ),
        };

    public static IRaftStreamManagement Manage(AdminCall call, string? provider = null) =>
        call.Silo.Services.GetRequiredKeyedService<IRaftStreamManagement>(provider ?? Only(call));

    private static string NameOf(AdminCall call, GrainId subscriber) =>
        new GrainKeys(call.Silo.Services).Describe(subscriber);

    public static StreamId StreamOf(AdminCall call) =>
        StreamId.Create(call.Optional("namespace")!, call.Required("key"));

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var queues = await Task.WhenAll(Chosen(call).Select(provider => QueueReport.ReadAsync(provider, call.Aborted)));
        return new { Queues = queues.SelectMany(static reports => reports) };
    }

    private static async Task<object?> ListFailingAsync(AdminCall call)
    {
        var lists = await Task.WhenAll(
            Chosen(call)
                .Select(async provider =>
                    (await Manage(call, provider.Name).ListFailingAsync(call.Aborted)).Select(one =>
                        DeliveryView.Of(call, provider.Name, one)
                    )
                )
        );
        return new { Failing = lists.SelectMany(static list => list).OrderBy(static one => one.Since) };
    }

    private static async Task<object?> ShowAsync(AdminCall call)
    {
        var found = await Manage(call).ReadEventAsync(call.Required("id"), call.Aborted);
        var events = ToJson(() => Typed(found.GetEvents()));
        var context = ToJson(found.GetRequestContext);
        return new
        {
            Delivery = DeliveryView.Of(call, Only(call), found.Delivery),
            found.PublishedAt,
            Events = events.Value,
            RequestContext = context.Value,
            Note = (events.Note ?? context.Note) is null ? null : $"{events.Note} {context.Note}".Trim(),
            Payload = Convert.ToBase64String(found.Payload.Span),
        };
    }

    private static async Task<object?> SkipAsync(AdminCall call)
    {
        await Manage(call).SkipAsync(call.Required("id"), call.Aborted);
        return new { Message = "The event is skipped. Its subscriber continues within a few seconds." };
    }

    private static async Task<object?> ParkAsync(AdminCall call)
    {
        await Manage(call).ParkAsync(call.Required("id"), call.Aborted);
        return new { Message = "The event is a dead letter now. Its subscriber continues within a few seconds." };
    }

    // The id is that of a failing delivery, or with a stream that of a subscription.
    private static async Task<object?> UnsubscribeAsync(AdminCall call)
    {
        var streams = Manage(call);
        var id = call.Required("id");
        StreamId stream;
        if (Guid.TryParse(id, out var subscription))
        {
            stream = StreamOf(call);
        }
        else
        {
            var all = await streams.ListFailingAsync(call.Aborted);
            var failing = all.FirstOrDefault(one => one.Id == id)
                ?? throw new AdminException(404, $"No delivery with the id '{id}' is failing.");
            stream = failing.Stream;
            subscription = failing.SubscriptionId;
        }

        return await streams.RemoveSubscriptionAsync(stream, subscription, call.Aborted)
            ? new { Message = "The subscription is removed." }
            : throw new AdminException(404, $"The stream {stream} has no subscription {subscription}.");
    }

    // The cursor is a letter's id, "@" and its provider.
    private static async Task<object?> ListLettersAsync(AdminCall call)
    {
        var limit = (int)call.Number("limit", 1, StateRoutes.MaxLimit, StateRoutes.DefaultLimit);
        var (after, from) = call.Optional("after")?.Split('@', 2) switch
        {
            null => (null, ""),
            [var id, var name] => (id, name),
            _ => throw new AdminException(400, "The argument 'after' must be the 'next' of an earlier answer."),
        };
        var found = new List<DeliveryView>();
        foreach (
            var name in Chosen(call)
                .Select(static one => one.Name)
                .Where(name => string.CompareOrdinal(name, from) >= 0)
        )
        {
            var letters = Manage(call, name).ListDeadLettersAsync(name == from ? after : null, call.Aborted);
            found.AddRange(
                await letters
                    .Take(limit + 1 - found.Count)
                    .Select(one => DeliveryView.Of(call, name, one))
                    .ToListAsync(call.Aborted)
            );
        }

        return new
        {
            Letters = found.Take(limit),
            Next = found.Count > limit ? $"{found[limit - 1].Id}@{found[limit - 1].Provider}" : null,
        };
    }

    private static async Task<object?> RepublishAsync(AdminCall call) =>
        await Manage(call).RepublishDeadLetterAsync(call.Required("id"), call.Aborted)
            ? new { Message = "The event is published again." }
            : throw NoLetter(call);

    private static async Task<object?> DeleteAsync(AdminCall call) =>
        await Manage(call).DeleteDeadLetterAsync(call.Required("id"), call.Aborted)
            ? new { Message = "The dead letter is deleted." }
            : throw NoLetter(call);

    private static AdminException NoLetter(AdminCall call) =>
        new(404, $"There is no dead letter {call.Required("id")}.");

    private sealed record DeliveryView(
        string Provider,
        string Id,
        string Stream,
        string? Namespace,
        string Key,
        string Subscriber,
        string SubscriberText,
        Guid Subscription,
        bool IsImplicit,
        string? Token,
        DateTimeOffset Since,
        int Attempts,
        string Error,
        string? UnreadableType,
        bool IsStuck,
        DateTimeOffset? ParkedAt
    )
    {
        public static DeliveryView Of(AdminCall call, string provider, RaftFailedDelivery one) =>
            new(
                provider,
                one.Id,
                one.Stream.ToString(),
                one.Stream.GetNamespace(),
                one.Stream.GetKeyAsString(),
                one.Subscriber.ToString(),
                NameOf(call, one.Subscriber),
                one.SubscriptionId,
                one.IsImplicit,
                one.Token is { } token
                    ? FormattableString.Invariant($"{token.SequenceNumber}.{token.EventIndex}")
                    : null,
                one.Since,
                one.Attempts,
                one.Error,
                one.UnreadableType,
                one.IsStuck,
                one.ParkedAt
            );
    }
}
