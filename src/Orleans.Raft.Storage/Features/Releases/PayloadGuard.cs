using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Guards each read and write of a grain while several releases have written states
/// (docs/safety/states.md#layout-tags).
/// </summary>
/// <remarks>
/// The check at the start sees the states of that moment, but the previous release writes on, and a later one may
/// follow. So each write stores the tag of its layout. A state with the reader's own tag needs no further look, which
/// is nearly every one. Any other is compared with the layout that wrote it. That was recorded before the write, so a
/// silo that meets an unknown tag finds its layout by reading the history again.
/// </remarks>
internal sealed partial class PayloadGuard(Release release, GroupRouter router, TimeProvider time, ILogger logger)
    : IClassGuard,
        IStoredClasses
{
    private const int MaxUnknownTags = 1024;

    // A state from a restore or a rewrite has no tag, and so can't announce a later release.
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(10);

    // Its read waits only so long for the history, which is in another group.
    private static readonly TimeSpan RefreshLimit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CatalogLimit = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<SerializerId, ValueCheck> _values = new();
    private readonly ConcurrentDictionary<uint, bool> _unknown = new();
    private readonly ConcurrentDictionary<KindName, Task> _announced = new();
    private volatile View? _view;
    private Refresh _last = new(Task.CompletedTask, Began: 0, Restore: null);

    public LayoutRecorder Recorder => field ??= new(release, ChangeHistoryAsync, logger);

    private KindMetadataStore? Metadata { get; set; }

    private Dictionary<(GrainType, string), DeclaredKind> Kinds { get; set; } = [];

    // Null until Begin, and for good if the provider's groups belong to no cluster.
    private OpenedKinds? Opened { get; set; }

    /// <summary>Begins to guard the release's kinds.</summary>
    public void Begin(KindMetadataStore metadata)
    {
        Metadata = metadata;
        Opened = release.Opened;
        Kinds = release
            .Kinds.DistinctBy(static one => one.Name)
            .ToDictionary(static one => (one.GrainType, one.StateName));
    }

    /// <summary>Call it before the gate opens.</summary>
    public void Learn(ReleaseHistory history)
    {
        _view = new(history);
        _last = new(Task.CompletedTask, time.GetTimestamp(), Metadata?.Known.Restore?.Run);
    }

    /// <inheritdoc/>
    public void RecordEvents(ReadOnlyMemory<byte> events)
    {
        if (Opened is not null)
        {
            Recorder.RecordEventsSoon(events);
        }
    }

    /// <inheritdoc/>
    public ValueTask PassAsync(CancellationToken cancellationToken) =>
        release.Serializers.Gate.PassAsync(cancellationToken);

    /// <inheritdoc/>
    public void CheckValues<T>(RaftStateId id, T state, StateSerializer writer, BinaryData payload)
    {
        var values = _values.GetOrAdd(
            writer.SerializerId,
            static (_, one) => new(one.release.ContractOf(one.writer), one.release.Options.TransientMembers),
            (release, writer)
        );
        SortedDictionary<string, string>? lost;
        try
        {
            lost = values.FindLost(state, writer, payload);
        }
        catch (Exception exception)
        {
            throw new RaftException(
                $"State {id} was not written, because {writer.SerializerId} could not read it back: "
                    + $"{exception.Message} {ContentRemedyOf(writer)}",
                exception
            );
        }

        if (lost is null)
        {
            return;
        }

        if (writer.Version != StateVersions.Of<T>() && values.FindLostByConversion(state, writer) is { } dropped)
        {
            var earlier = StateVersions.ClassIn(writer.Conversions.ClassOf(typeof(T), writer.Version)!);
            throw new RaftException(
                $"State {id} was not written, because the conversion back from {StateVersions.ClassIn(typeof(T))} "
                    + $"to {earlier} would lose or change {Listed(dropped)}. When all silos run this release, deploy "
                    + $"AddConversion without 'back'. "
                    + "Until then, store only values that the earlier class can hold."
            );
        }

        throw new RaftException(
            $"State {id} was not written, because {writer.SerializerId} would lose or change {Listed(lost)}. "
                + "Make the serializer store that, as by [Id(…)], a public setter or [JsonDerivedType], "
                + "let collections begin empty, and give no member an initial value whose 0 or null it omits. "
                + $"{ContentRemedyOf(writer)} "
                + "If a member is not meant to be stored, add its name to "
                + $"RaftGrainStorageOptions.{nameof(IReleaseOptions.TransientMembers)}."
        );

        static string Listed(SortedDictionary<string, string> members) =>
            string.Join(", ", members.Select(static one => $"{one.Key} (at {one.Value})"));
    }

    /// <inheritdoc/>
    public async ValueTask<(ReadOnlyMemory<byte> Payload, uint Layout)> AdmitAsync(
        RaftStateId id,
        Type stored,
        StateLocation location,
        SerializerId serializer,
        ReadOnlyMemory<byte> payload,
        CancellationToken cancellationToken
    )
    {
        if (KindOf(id, stored) is not { } kind)
        {
            return (payload, 0);
        }

        await release.Serializers.WriteGate.PassAsync(cancellationToken);
        if (kind.IsOpened && !IsKnownToBeRecorded(kind, serializer))
        {
            await Recorder.RecordAsync(kind, serializer, cancellationToken);
        }

        var view = ViewOf(kind);
        if (!view.IsInCatalog && !kind.IsOpened)
        {
            await AnnounceAsync(view, cancellationToken);
        }

        var tag = view.FamilyOf(serializer)?.Own.Tag ?? 0;
        if (!view.HasForeign)
        {
            return (payload, tag);
        }

        var found = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
        if (found is not { Exists: true } record || record.Open(out var plain) is not null)
        {
            return (payload, tag);
        }

        var replaced = new StoredPayload(plain.Serializer, record.Operation.Layout, plain.Bytes);
        var kept = view.Keep(replaced, serializer, payload);
        if (kept.Lost is not [])
        {
            // An operator may have accepted the loss since.
            await RefreshAsync(cancellationToken);
            kept = ViewOf(kind).Keep(replaced, serializer, payload);
        }

        if (kept.Lost is not [])
        {
            throw new RaftException(
                $"State {id} was not written, because it has values in "
                    + $"{string.Join(", ", kept.Lost.Select(static one => one.Place))}, which a later release has "
                    + "stored and this write would drop. Deploy that release again. "
                    + $"Or give those values up: {HowToAccept(kept.Lost)}."
            );
        }

        return (kept.Payload, kept.Layout ?? tag);
    }

    /// <inheritdoc/>
    public async ValueTask CheckReadAsync(
        RaftStateId id,
        Type type,
        StoredPayload stored,
        CancellationToken cancellationToken
    )
    {
        if (
            KindOf(id, type) is not { } kind
            || release.LayoutOf(kind, stored.Serializer) is not { } own
            || own.Tag == stored.Layout
        )
        {
            return;
        }

        // A release that declares no state holds no read back until it knows the history.
        if (_view is null)
        {
            await RefreshAsync(cancellationToken);
        }

        await JudgeAsync(id, kind, stored, cancellationToken);

        // A state without a tag may be the only one of its kind, and never be written again.
        if (kind.IsOpened && stored.Layout == 0)
        {
            Recorder.RecordSoon(kind, stored.Serializer);
        }
    }

    private async ValueTask JudgeAsync(
        RaftStateId id,
        DeclaredKind kind,
        StoredPayload stored,
        CancellationToken cancellationToken
    )
    {
        var family = ViewOf(kind).FamilyFor(stored);
        if (stored.Layout != 0 && family.Find(stored.Layout) is null && !_unknown.ContainsKey(stored.Layout))
        {
            await RefreshAsync(cancellationToken);
            if (_unknown.Count < MaxUnknownTags && ViewOf(kind).FamilyFor(stored).Find(stored.Layout) is null)
            {
                _unknown[stored.Layout] = true;
            }
        }
        else if (family.Find(stored.Layout) is null && RecentRefresh() is { Task.IsCompleted: false } refresh)
        {
            var rest = RefreshLimit - time.GetElapsedTime(refresh.Began);
            if (rest > TimeSpan.Zero)
            {
                await refresh.Task.CompletesWithinAsync(rest, time, cancellationToken);
            }
        }

        if (ViewOf(kind).FindMisread(stored) is [])
        {
            return;
        }

        await RefreshAsync(cancellationToken);
        var changes = ViewOf(kind).FindMisread(stored);
        if (changes.Length > 0)
        {
            throw new RaftException(
                $"State {id} was not read, because another release has written it, and this one would misread "
                    + $"it: {string.Join("; ", changes)}. "
                    + $"Deploy a release that reads it. Or give those values up: {HowToAccept(changes)}."
            );
        }
    }

    private static string ContentRemedyOf(StateSerializer writer) =>
        writer.Serializer switch
        {
            JsonGrainStorageSerializer => "Orleans' JSON can't store more than 64 levels, keys such as $type or $id, "
                + "or a text that looks like a date in a member of the type object. "
                + "Reject such input, or use the binary serializer. "
                + "Two members can share an object only with PreserveReferencesHandling.Objects. Instead of sharing "
                + "a list, store a copy of it.",
            SystemTextJsonGrainStorageSerializer =>
                "System.Text.Json reads an object or a collection that two members share as "
                    + "two: store a copy or a key in one of them, or set ReferenceHandler.Preserve. It reads each "
                    + "value in a member of the type object as a JsonElement: declare the value's type, or store the "
                    + "result of JsonSerializer.SerializeToElement. Two keys must differ in more than half a surrogate "
                    + "pair.",
            _ => "Two keys must differ in more than half a surrogate pair.",
        };

    private static string HowToAccept(Change[] changes) =>
        string.Join(" and ", changes.Select(static one => $"'orleans-raft state accept-loss \"{one.Id}\"'"));

    private DeclaredKind? KindOf(RaftStateId id, Type stored) =>
        Kinds.GetValueOrDefault((id.GrainId.Type, id.StateName)) ?? Opened?.Find(id.GrainId.Type, stored);

    // Until the write gate opens, the view may have layouts that are not stored yet. Only declared kinds close it.
    private bool IsKnownToBeRecorded(DeclaredKind kind, SerializerId serializer) =>
        Kinds.Count > 0 && ViewOf(kind).FamilyOf(serializer) is not { IsRecorded: false };

    private KindView ViewOf(DeclaredKind kind)
    {
        var view = _view ?? throw new InvalidOperationException("The gate has opened before the history was read.");
        return view.Kinds.GetOrAdd(
            kind.Name,
            static (_, one) => new(one.release, one.kind, one.view.History),
            (release, kind, view)
        );
    }

    // The release itself is recorded first, so one that is refused leaves no trace.
    private async Task ChangeHistoryAsync(Func<ReleaseHistory, ReleaseHistory> change)
    {
        await release.Serializers.WriteGate.PassAsync(CancellationToken.None);
        await new HistoryStore(router).ChangeAsync(change, CancellationToken.None);
        await RefreshAsync(CancellationToken.None);
    }

    private async Task RefreshAsync(CancellationToken cancellationToken)
    {
        var found = await new HistoryStore(router).ReadAsync(RaftReadOptions.Linearizable, cancellationToken);
        lock (_announced)
        {
            // Of two reads, the earlier may end last.
            if (
                _view?.Version is not { } known
                || found.Version is not { } version
                || version.Incarnation != known.Incarnation
                || version.IsAfter(known)
            )
            {
                _view = new(found.History) { Version = found.Version };
            }
        }
    }

    private Refresh RecentRefresh()
    {
        var restore = Metadata!.Known.Restore?.Run;
        lock (_unknown)
        {
            var isRecent = time.GetElapsedTime(_last.Began) < MaxAge && _last.Restore == restore;
            if (!isRecent)
            {
                _last = new(RefreshQuietlyAsync(), time.GetTimestamp(), restore);
            }

            return _last;
        }
    }

    private async Task RefreshQuietlyAsync()
    {
        try
        {
            await RefreshAsync(CancellationToken.None);
        }
        catch (Exception exception)
        {
            LogPostponed(exception, release.Provider);
        }
    }

    // A write does not depend on the catalog. The next start adds what is missing.
    private async Task AnnounceAsync(KindView view, CancellationToken cancellationToken)
    {
        await _announced.GetOrAdd(view.Kind.Name, TryAsync).CompletesWithinAsync(CatalogLimit, time, cancellationToken);
        view.IsInCatalog = true;

        async Task TryAsync(KindName kind)
        {
            try
            {
                if (!Metadata!.Known.Has(release.Provider, kind))
                {
                    await Metadata.ChangeAsync(one => one.With(release.Provider, [kind]), CancellationToken.None);
                }
            }
            catch (Exception exception)
            {
                LogPostponed(exception, release.Provider);
            }
        }
    }

    [LoggerMessage(8, LogLevel.Debug, "The history of the state classes of '{Name}' could not be reached.")]
    private partial void LogPostponed(Exception exception, string name);

    private sealed record Refresh(Task Task, long Began, Guid? Restore);

    private sealed record View(ReleaseHistory History)
    {
        public Rows.RecordVersion? Version { get; init; }

        public ConcurrentDictionary<KindName, KindView> Kinds { get; } = new();
    }
}
