using System.Buffers.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Streams;
using Orleans.Serialization;

namespace Orleans.Raft.Admin;

/// <summary>Lists the streams of a provider, and shows a stream's latest events and the lags of its subscribers.</summary>
internal sealed class StreamContentRoutes : IAdminRoutes
{
    private const int MostEntries = 100;
    private const int UsualEntries = 20;
    private const int MaxShownBytes = 64 << 10;

    public IEnumerable<AdminRoute> Routes =>
        [
            new("GET", "streams/retained", AdminRights.States, ListAsync),
            new("GET", "streams/recent", AdminRights.States, ReadRecentAsync),
            new("GET", "streams/subscriptions", AdminRights.States, ListSubscriptionsAsync),
        ];

    /// <summary>Answers another silo with the positions of some subscriptions; null unless this one leads their queue.</summary>
    public static long?[]? ReadProgress(IServiceProvider services, string argument)
    {
        var asked = JsonSerializer.Deserialize<ProgressRequest>(argument, AdminJson.Options)!;
        var stream = StreamId.Create(asked.Namespace, asked.Key);
        return
            services.GetKeyedService<StreamQueues>(asked.Provider)?.Found is [_, ..] queues
            && queues[QueueKeys.QueueOf(stream, queues.Length)] is { IsLedHere: true, Positions: { } positions }
            ? Array.ConvertAll(asked.Subscriptions, one => positions.Find(stream, one))
            : null;
    }

    private static StreamQueues ProviderOf(AdminCall call) =>
        call.Silo.Services.GetRequiredKeyedService<StreamQueues>(StreamRoutes.Only(call));

    private static async Task<QueueBrowser> BrowseAsync(AdminCall call, StreamId stream)
    {
        var queues = await ProviderOf(call).FindAsync(call.Aborted);
        return new(queues[QueueKeys.QueueOf(stream, queues.Length)]);
    }

    // The cursor is the namespace and the key of the last stream, from which its queue follows.
    private static async Task<object?> ListAsync(AdminCall call)
    {
        var limit = (int)call.Number("limit", 1, StateRoutes.MaxLimit, StateRoutes.DefaultLimit);
        var after = call.Optional("after")?.Split('.') switch
        {
            null => default(StreamId?),
            [var space, var key] when Base64Url.IsValid(space) && Base64Url.IsValid(key) => StreamId.Create(
                Base64Url.DecodeFromChars(space),
                Base64Url.DecodeFromChars(key)
            ),
            _ => throw new AdminException(400, "The argument 'after' must be the 'next' of an earlier answer."),
        };
        var provider = ProviderOf(call);
        var queues = await provider.FindAsync(call.Aborted);
        var first = after is { } last ? QueueKeys.QueueOf(last, queues.Length) : 0;
        var found = await queues[first..]
            .ToAsyncEnumerable()
            .SelectMany(queue =>
                new QueueBrowser(queue).ListAsync(queue.Id.Index == first ? after : null, call.Aborted)
            )
            .Take(limit + 1)
            .ToListAsync(call.Aborted);
        string? next = null;
        if (found.Count > limit)
        {
            var end = found[limit - 1].Stream;
            next = $"{Base64Url.EncodeToString(end.Namespace.Span)}.{Base64Url.EncodeToString(end.Key.Span)}";
        }

        return new
        {
            Retained = found
                .Take(limit)
                .Select(one => new
                {
                    Provider = provider.Name,
                    Stream = one.Stream.ToString(),
                    Namespace = one.Stream.GetNamespace(),
                    Key = one.Stream.GetKeyAsString(),
                    Queue = QueueKeys.QueueOf(one.Stream, queues.Length),
                    one.Entries,
                    one.Lag,
                    MostCounted = QueueBrowser.MaxCounted,
                }),
            Next = next,
        };
    }

    private static async Task<object?> ReadRecentAsync(AdminCall call)
    {
        var limit = (int)call.Number("limit", 1, MostEntries, UsualEntries);
        var stream = StreamRoutes.StreamOf(call);
        var latest = await (await BrowseAsync(call, stream)).ReadLatestAsync(stream, limit + 1, call.Aborted);
        var serializer = call.Silo.Services.GetRequiredService<Serializer>();
        return new
        {
            Entries = latest.Take(limit).Select(one => Describe(one.Number, one.Entry, serializer)),
            HasMore = latest.Count > limit,
        };
    }

    private static object Describe(long number, QueueEntry entry, Serializer serializer)
    {
        var bytes = EventPayload.Decode(entry.Payload).Events;
        var (events, note) =
            bytes.Length > MaxShownBytes
                ? (null, $"Events of more than {MaxShownBytes >> 10} KiB are not shown.")
                : StreamRoutes.ToJson(() => StreamRoutes.Typed(EventReader.ReadEvents(serializer, bytes)));
        return new
        {
            Number = number,
            PublishedAt = new DateTimeOffset(entry.Time, TimeSpan.Zero),
            Bytes = bytes.Length,
            Events = events,
            Note = note,
        };
    }

    // The checkpoint bounds the lag of all subscribers. Only the queue's leader knows which of them are ahead of it.
    private static async Task<object?> ListSubscriptionsAsync(AdminCall call)
    {
        var stream = StreamRoutes.StreamOf(call);
        var subscriptions = await StreamRoutes.Manage(call).ListSubscriptionsAsync(stream, call.Aborted);
        var browser = await BrowseAsync(call, stream);
        var undelivered = await browser.FindUndeliveredAsync(stream, call.Aborted);
        var asked = new ProgressRequest(
            StreamRoutes.Only(call),
            stream.Namespace.ToArray(),
            stream.Key.ToArray(),
            [.. subscriptions.Select(static one => one.SubscriptionId)]
        );
        var answers = await call.Silo.AskAllAsync<long?[]>(
            AdminRequestKind.StreamProgress,
            JsonSerializer.Serialize(asked, AdminJson.Options)
        );
        var positions = answers.Values.FirstOrDefault() ?? new long?[subscriptions.Count];
        var lags = new Dictionary<long, int>();
        foreach (var from in positions.Select(From).Distinct())
        {
            lags[from] = await browser.CountAsync(stream, from, call.Aborted);
        }

        var keys = new GrainKeys(call.Silo.Services);
        return new { Subscriptions = subscriptions.Zip(positions, (one, position) => new
                {
                    Id = one.SubscriptionId,
                    Subscriber = one.GrainId.ToString(),
                    SubscriberText = keys.Describe(one.GrainId),
                    IsImplicit = OrleansStreaming.IsImplicit(one.SubscriptionId),
                    Lag = position is not null || lags[From(position)] == 0 ? lags[From(position)] : default(int?),
                    MostCounted = QueueBrowser.MaxCounted,
                }) };

        long From(long? position) => Math.Max(undelivered, position ?? 0);
    }

    private sealed record ProgressRequest(string Provider, byte[] Namespace, byte[] Key, Guid[] Subscriptions);
}
