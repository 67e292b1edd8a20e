using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Adds the layout of a class to the history when a running silo first uses that class.</summary>
/// <param name="release">Has the layouts.</param>
/// <param name="change">Changes the history, once the release itself is recorded.</param>
/// <param name="logger">For attempts that no caller waits for.</param>
internal sealed partial class LayoutRecorder(
    Release release,
    Func<Func<ReleaseHistory, ReleaseHistory>, Task> change,
    ILogger logger
)
{
    // All uses of a kind share one attempt. After a failure, the next use begins another.
    private readonly ConcurrentDictionary<(KindName, SerializerId), Task> _attempts = new();

    /// <summary>Completes when the layout is recorded.</summary>
    /// <exception cref="RaftException">The history could not be changed.</exception>
    public Task RecordAsync(DeclaredKind kind, SerializerId serializer, CancellationToken cancellationToken) =>
        AttemptAsync(kind, serializer).WaitAsync(cancellationToken);

    /// <summary>Begins to record the layout.</summary>
    public void RecordSoon(DeclaredKind kind, SerializerId serializer) => AttemptAsync(kind, serializer).Ignore();

    /// <summary>The same for the classes that serialized events name.</summary>
    public void RecordEventsSoon(ReadOnlyMemory<byte> events)
    {
        foreach (var name in EventReader.FindTypeNames(events.Span))
        {
            if (release.Unlisted.OfEvent(name) is { } kind)
            {
                RecordSoon(kind, kind.Serializer!.Id);
            }
        }
    }

    /// <summary>Completes when the attempts have ended, in whichever way.</summary>
    public async Task FinishAsync(CancellationToken cancellationToken) =>
        await Task.WhenAll(_attempts.Values)
            .WaitAsync(cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private Task AttemptAsync(DeclaredKind kind, SerializerId serializer)
    {
        var key = (kind.Name, serializer);
        if (!_attempts.TryGetValue(key, out var attempt) || attempt.IsFaulted || attempt.IsCanceled)
        {
            attempt = AddAsync(kind, serializer);
            _attempts[key] = attempt;
        }

        return attempt;
    }

    private async Task AddAsync(DeclaredKind kind, SerializerId serializer)
    {
        try
        {
            await change(WithLayout);
        }
        catch (Exception exception)
        {
            LogPostponed(exception, kind);

            // The caller's own write has not begun.
            if (exception is OutcomeUnknownException)
            {
                throw new RaftUnavailableException(
                    $"No state was written, because the layout of {kind} could not be recorded.",
                    exception
                );
            }

            throw;
        }

        ReleaseHistory WithLayout(ReleaseHistory history)
        {
            var known = history.Of(kind.Name);
            return release.FamilyOf(kind, serializer, history) is { IsRecorded: false } family
                ? history.With(known with { Layouts = [.. known.AllLayouts, family.Own] })
                : history;
        }
    }

    [LoggerMessage(9, LogLevel.Debug, "The layout of {Kind} will be recorded at its next use.")]
    private partial void LogPostponed(Exception exception, DeclaredKind kind);
}
