using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The grain classes that subscribe implicitly to a provider's streams, including those that no running silo has
/// (docs/safety/events.md#absent-subscribers). Any thread may use it.
/// </summary>
/// <remarks>
/// Orleans finds implicit subscribers in the manifests of the active silos, so a stream has none while their silos are
/// away. This class adds those that the catalog remembers, and keeps the catalog up to date. Every silo records the classes
/// that it sees. Only the leader of the first queue records that a class is absent, and that its subscriptions have ended.
/// </remarks>
internal sealed partial class ImplicitSubscribers(StreamQueues provider, IServiceProvider services)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly StreamMetadataStore _store = new(services.GetRequiredService<IFeatureHost>());
    private readonly IClusterManifestProvider _manifests = services.GetRequiredService<IClusterManifestProvider>();
    private readonly ILogger _logger = services.GetSummarizedLog<SiloStreamAdapter>();
    private readonly bool _isOff =
        services.GetRequiredService<IOptionsMonitor<StreamPubSubOptions>>().Get(provider.Name).PubSubType
        is StreamPubSubType.ExplicitGrainBasedOnly;

    private volatile View _view = new(null, null, [], []);
    private volatile bool _hasCaughtUp;

    /// <summary>How long events wait for an absent class if the retention is shorter, which limits only delivered events.</summary>
    public TimeSpan LeastWait { get; set; } = TimeSpan.FromDays(1);

    /// <summary>The classes as of now. It returns the same object as long as the manifests and the catalog do not change.</summary>
    public IReadOnlyDictionary<GrainType, SubscriberClass> Classes => Refresh().Classes;

    /// <summary>Reads the catalog once. After a start, the one that the silo has at hand may lack a class.</summary>
    /// <exception cref="RaftException">The control group does not answer.</exception>
    public async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        if (!_hasCaughtUp && !_isOff)
        {
            await _store.ReadAsync(cancellationToken);
            _hasCaughtUp = true;
        }
    }

    /// <summary>The subscriptions of some classes to a stream.</summary>
    public IEnumerable<PubSubSubscriptionState> SubscriptionsOf(
        QualifiedStreamId stream,
        IEnumerable<SubscriberClass> classes
    ) =>
        classes
            .Where(static one => one.Record.Ended != SubscriberRecord.Discarded)
            .Select(one => one.Bindings?.SubscriberOf(stream.StreamId))
            .OfType<GrainId>()
            .Select(grain => new PubSubSubscriptionState(
                OrleansStreaming.ImplicitSubscriptionOf(services, grain.Type, stream),
                stream,
                grain
            ));

    /// <summary>Whether a predicate or a mapper throws for a stream, so that Orleans' own lookup may fail.</summary>
    public bool HasErrors(StreamId stream) => Classes.Values.Any(one => one.Bindings?.Map(stream).Error is not null);

    /// <summary>Rejects a stream whose key an implicit subscriber on a running silo can't have.</summary>
    /// <exception cref="RaftException">It has such a key.</exception>
    public void RequireFittingKey(StreamId stream)
    {
        foreach (var one in Classes.Values)
        {
            if (one.AbsentFrom is null && one.Bindings?.Map(stream) is (null, { IsMisfit: true } error))
            {
                throw new RaftException($"Nothing was published to the stream {stream}. {error}", error.Cause);
            }
        }
    }

    /// <summary>The record of a subscriber's class, if the subscription is implicit and no running silo has that class.</summary>
    public SubscriberRecord? FindAbsent(GrainId subscriber, Guid subscription) =>
        Classes.GetValueOrDefault(subscriber.Type) is { AbsentFrom: not null } found
        && OrleansStreaming.IsImplicit(subscription)
            ? found.Record
            : null;

    /// <summary>Ends all subscriptions of an absent class, and gives up the events that wait for it.</summary>
    public async Task DiscardAsync(GrainType type, SubscriberRecord record, CancellationToken cancellationToken)
    {
        await _store.ChangeAsync(
            metadata =>
                metadata.WithSubscribers(
                    provider.Name,
                    new(metadata.SubscribersOf(provider.Name))
                    {
                        [type.ToString()!] = record with { Ended = SubscriberRecord.Discarded },
                    }
                ),
            cancellationToken
        );
    }

    /// <summary>Keeps the catalog up to date until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(Interval, provider.Time, RecordAsync, error => LogFailed(error, provider.Name), stopping);

    // A class that some silo has is as its manifests say. Any other stays as it is known, and the later sources count.
    private static Dictionary<string, SubscriberRecord> Merge(View view, Dictionary<string, SubscriberRecord> recorded)
    {
        var records = view.Classes.ToDictionary(static one => one.Key.ToString()!, static one => one.Value.Record);
        foreach (var (type, record) in recorded)
        {
            records[type] = record;
        }

        foreach (var type in records.Keys.Where(view.Present.ContainsKey).ToArray())
        {
            records.Remove(type);
        }

        foreach (var (type, bindings) in view.Present.Where(static one => one.Value is not null))
        {
            records[type] = new(bindings!);
        }

        return records;
    }

    private async Task RecordAsync(CancellationToken cancellationToken)
    {
        if (_isOff || !_store.HasCatalog)
        {
            return;
        }

        var known = _store.Known;
        if (!ReferenceEquals(Plan(known), known))
        {
            await _store.ChangeAsync(Plan, cancellationToken);
        }
    }

    private StreamMetadata Plan(StreamMetadata metadata)
    {
        var view = Refresh();
        var records = Merge(view, metadata.SubscribersOf(provider.Name));
        var now = provider.Time.GetUtcNow();
        var wait = provider.Options.Retention > LeastWait ? provider.Options.Retention : LeastWait;
        foreach (var (type, one) in provider.Found is [{ IsLedHere: true }, ..] ? view.Classes : [])
        {
            // The silo must have seen the absence itself: after a full shutdown, the class's silo may start last.
            if (
                one.AbsentFrom is { } from
                && provider.Time.GetElapsedTime(from) >= provider.Options.StuckAfter
                && records[type.ToString()!] is { Ended: null } record
            )
            {
                records[type.ToString()!] = record with
                {
                    AbsentSince = record.AbsentSince ?? now - provider.Options.StuckAfter,
                    Ended = now - record.AbsentSince >= provider.Options.StuckAfter + wait ? now : null,
                };
            }
        }

        return metadata.WithSubscribers(provider.Name, records);
    }

    private View Refresh()
    {
        var last = _view;
        if (_isOff || last.IsOf(_manifests.Current, _store.Known))
        {
            return last;
        }

        lock (_lock)
        {
            var manifest = _manifests.Current;
            var metadata = _store.Known;
            var view = _view with
            {
                Manifest = manifest,
                Metadata = metadata,
                Present = ReferenceEquals(manifest, _view.Manifest) ? _view.Present : FindPresent(manifest),
            };
            var classes = Merge(view, metadata.SubscribersOf(provider.Name))
                .ToDictionary(static one => GrainType.Create(one.Key), one => ClassOf(view, one.Key, one.Value));
            return _view = view with { Classes = classes };
        }
    }

    private Dictionary<string, string?> FindPresent(ClusterManifest manifest) =>
        manifest
            .AllGrainManifests.Append(_manifests.LocalGrainManifest)
            .Distinct<GrainManifest>(ReferenceEqualityComparer.Instance)
            .SelectMany(static silo => silo.Grains)
            .GroupBy(static grain => grain.Key, static grain => grain.Value)
            .ToDictionary(static releases => releases.Key.ToString()!, SubscriberBindings.Encode);

    private SubscriberClass ClassOf(View view, string type, SubscriberRecord record)
    {
        var before = view.Classes.GetValueOrDefault(GrainType.Create(type));
        return new(
            record,
            before?.Record.Bindings == record.Bindings ? before.Bindings : TryBind(type, record),
            view.Present.ContainsKey(type) ? null : before?.AbsentFrom ?? provider.Time.GetTimestamp()
        );
    }

    private SubscriberBindings? TryBind(string type, SubscriberRecord record)
    {
        try
        {
            return new(GrainType.Create(type), record.Bindings, services);
        }
        catch (Exception exception)
        {
            // Predicates and mappers are the application's code, and a release may have removed them with the class.
            LogUnbound(exception, provider.Name, type);
            return null;
        }
    }

    [LoggerMessage(
        10,
        LogLevel.Warning,
        "The stream provider '{Name}' could not record the grain classes that subscribe implicitly; this is retried"
    )]
    private partial void LogFailed(Exception exception, string name);

    [LoggerMessage(
        11,
        LogLevel.Warning,
        "The stream provider '{Name}' keeps no events for the grain type {GrainType} on this silo, which lacks the "
            + "namespace predicate or the stream id mapper of that type. Unless the class was removed for good, add them"
    )]
    private partial void LogUnbound(Exception exception, string name, string grainType);

    /// <summary>The classes, and what they were derived from.</summary>
    /// <param name="Manifest">The manifests of the active silos.</param>
    /// <param name="Metadata">What the catalog remembers.</param>
    /// <param name="Present">All grain types of the manifests, with their stream bindings if they have any.</param>
    /// <param name="Classes">The result. It also keeps the classes that have left before they were recorded.</param>
    private sealed record View(
        ClusterManifest? Manifest,
        StreamMetadata? Metadata,
        Dictionary<string, string?> Present,
        Dictionary<GrainType, SubscriberClass> Classes
    )
    {
        public bool IsOf(ClusterManifest manifest, StreamMetadata metadata) =>
            ReferenceEquals(manifest, Manifest) && ReferenceEquals(metadata, Metadata);
    }
}
