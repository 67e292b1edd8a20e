namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// One attempt of an agent to deliver a batch (docs/safety/events.md#skipped-events). Runs on the agent's scheduler.
/// </summary>
/// <remarks>
/// <para>
/// The agent repeats an attempt that throws. It moves on after one that returns null, and after one that returns a
/// token it continues behind that token. So an attempt can send only the batch's first events, or none of them, and
/// tell the agent where to go on. That is how events are skipped, and how the failing event of a batch is found: by
/// sending half as many after each rejection.
/// </para>
/// <para>
/// A subscriber accepts a batch only together with the token of the last one that it has got. It knows nothing of a
/// skip, so the next call carries the token from before it.
/// </para>
/// <para>
/// The call is awaited for as long as the subscriber works on it, so that a slow handler's success counts
/// (<see cref="LongTimeoutRequest"/>, <see cref="CallMonitor"/>).
/// </para>
/// </remarks>
internal sealed class DeliveryAttempt(IOutgoingGrainCallContext call, PullingAgentContext agent, CallMonitor monitor)
{
    private const ConfigureAwaitOptions Quietly =
        ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing;

    // A batch that fails only once or twice stays whole.
    private const int RejectionsOfBatch = 3;
    private const int MaxErrorLength = 400;
    private const string Unanswered =
        "The subscriber has not answered: its handler is still running, or its silo can't be reached.";

    private const string Absent = "No running silo has the subscriber's grain class. Its events wait until one has.";
    private const string GoneForGood =
        "No silo has had the subscriber's grain class for longer than RaftStreamOptions.Retention.";

    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    // A subscriber on this silo clears the request when it is done.
    private readonly GuidId _subscription = (GuidId)call.Request.GetArgument(0)!;
    private readonly StreamBatch _batch = (StreamBatch)call.Request.GetArgument(2)!;
    private readonly object? _handshake = call.Request.GetArgument(3);
    private readonly long _began = agent.Provider.Time.GetTimestamp();

    private TimeProvider Time => agent.Provider.Time;

    private StreamId Stream => _batch.StreamId;

    private BatchPart First => _batch.Parts[0];

    private DeliveryId Id => new(First.Number, First.First, _subscription.Guid);

    private DeliveryRetryState? History => agent.Failures.Find(Stream, Id.Subscription);

    private bool HasLeft => !agent.Cache.Has(Stream, Id.Subscription);

    /// <summary>Returns the answer for the agent.</summary>
    /// <param name="send">Makes the call.</param>
    /// <exception cref="OperationCanceledException">The agent stops.</exception>
    public async Task<object?> RunAsync(Func<Task> send)
    {
        var (count, isSkipped) = FindSkip();
        if (isSkipped)
        {
            return Pass(count);
        }

        var absent = agent.Provider.Subscribers.FindAbsent(call.TargetId, Id.Subscription);
        if (absent?.Ended is { } ended && await TryGiveUpAsync(Math.Min(count, First.Count), ended))
        {
            return Pass(Math.Min(count, First.Count));
        }

        // The wait for a client continues across agents. The time between them does not count.
        if (History is { EarlierAbsence.Ticks: > 0 } history)
        {
            var waited = (long)(history.EarlierAbsence.TotalSeconds * Time.TimestampFrequency);
            agent.Cache.Unreachable[Id.Subscription] = _began - waited;
            history.EarlierAbsence = default;
        }

        var sent = _batch.Take(Math.Min(count, History?.Search?.Events ?? count));
        try
        {
            if (agent.Cache.Filter?.Admits(_batch, sent) is false)
            {
                return Pass(sent.Count);
            }

            if (await TrySendAsync(sent, absent is null ? send : FailAsAbsent))
            {
                return OnAnswered(sent, call.Result);
            }
        }
        catch (Exception exception) when (!agent.Cache.Stopping.IsCancellationRequested && !HasLeft)
        {
            if (await OnFailedAsync(sent, exception) is > 0 and var passed)
            {
                return Pass(passed);
            }

            throw;
        }

        return HasLeft ? null : Pass(FindSkip().Count);
    }

    /// <summary>An error as one line of limited length.</summary>
    public static string Describe(Exception error)
    {
        var cause = error.GetBaseException();
        var text = $"{error.GetType().Name}: {error.Message}";
        return Shorten(
            cause == error || EventReader.UnreadableTypeOf(error) is not null
                ? text
                : $"{text} ({cause.GetType().Name}: {cause.Message})"
        );
    }

    private static Task FailAsAbsent() => Task.FromException(new SiloUnavailableException(Absent));

    private static string Shorten(string text) =>
        (text.Length > MaxErrorLength ? $"{text[..MaxErrorLength]}…" : text).ReplaceLineEndings(" ");

    // How many of the first events are skipped, or else how many come before the first that is.
    private (int Count, bool IsSkipped) FindSkip()
    {
        var count = 0;
        foreach (var part in _batch.Parts)
        {
            // The batch was read before, and still has the content.
            if (_batch.HasEvents && agent.Cache.Erased.IsErased(agent.Queue.Local.ReadEntry(part.Number)))
            {
                return count == 0 ? (part.Count, true) : (count, false);
            }

            if (
                _batch.HasEvents
                && agent.Queue.Local.ReadSkips(part.Number).From(part.First, Id.Subscription) is var (first, last)
                && first <= part.Last
            )
            {
                return count == 0 && first <= part.First
                    ? (Math.Min(last, part.Last) - part.First + 1, true)
                    : (count + Math.Max(0, first - part.First), false);
            }

            count += part.Count;
        }

        return (count, false);
    }

    // False if the answer no longer matters, because the event was skipped or the subscription has ended.
    private async Task<bool> TrySendAsync(StreamBatch sent, Func<Task> send)
    {
        if (_batch.ContextError is { } unreadable)
        {
            throw unreadable;
        }

        // A silo's own client has the silo's classes.
        var isExternal = call.TargetId.IsClient() && !call.TargetId.Key.AsSpan().StartsWith("hosted-"u8);
        call.Request.SetArgument(2, isExternal ? sent.WithDigests() : sent);
        call.Request.SetArgument(3, (History is { HasSkipped: true } history ? history.Handshake : _handshake)!);
        OrleansStreaming.Replace(call, new LongTimeoutRequest(call.Request, monitor.LongestCall));
        var sending = send();
        var stopping = agent.Cache.Stopping.Token;
        sending.Ignore();
        for (Task<Exception?>? probe = null; ; )
        {
            // Taken before the wait, so that an answer which the probe's has overtaken still counts.
            var isLost = probe is { IsCompleted: true, Result: not TimeoutException };
            await sending.WaitAsync(LookInterval, Time, stopping).ConfigureAwait(Quietly);
            if (sending.IsCompleted)
            {
                await sending;
                return true;
            }

            stopping.ThrowIfCancellationRequested();
            if (HasLeft || FindSkip().IsSkipped)
            {
                return false;
            }

            probe = KeepWaiting(probe, isLost);
        }
    }

    private Task<Exception?>? KeepWaiting(Task<Exception?>? probe, bool isLost)
    {
        var waited = Time.GetElapsedTime(_began);
        if (isLost)
        {
            agent.Failures.Open(Stream, Id.Subscription).Lost++;
            throw new TimeoutException(
                $"The subscriber {call.TargetId} has not answered a delivery in {waited.TotalSeconds:0} s."
            );
        }

        if (waited >= monitor.ResponseTimeout || waited >= agent.Provider.Options.StuckAfter)
        {
            agent.Failures.Confirm(FailureSoFar() with { Error = Unanswered, UnreadableType = "" });
        }

        var isDue =
            probe is null or { IsCompleted: true, Result: TimeoutException }
            && waited >= monitor.WaitBeforeProbe(call.TargetId, History?.Lost ?? 0);
        return isDue ? CallMonitor.ProbeAsync(call.Grain, _subscription) : probe;
    }

    private object? OnAnswered(StreamBatch sent, object? token)
    {
        if (History is { } history)
        {
            var last = sent.Parts[^1];
            history.HasSkipped = false;
            if (token is not null)
            {
                agent.Failures.Doubt(history);
            }
            else if (
                history.Failure is not { } failure
                || (last.Number, last.Last).CompareTo((failure.Id.Number, failure.Id.Place)) >= 0
            )
            {
                history.Failure = null;
                history.Lost = 0;
                if (!(last.Number <= history.Search?.Until))
                {
                    agent.Failures.Remove(Stream, Id.Subscription);
                }
            }
        }

        return token ?? After(sent);
    }

    // Returns how many events the subscriber is to pass.
    private async Task<int> OnFailedAsync(StreamBatch sent, Exception error)
    {
        // A batch without events only makes a silent stream's subscriber tell its token, which an event does as well.
        if (
            First.First == StreamWakeUpEvent.Place
            && error is not ClientNotAvailableException
            && agent.Queue.Local.ReadNumbers(Stream, First.Number, agent.Cache.Position, 1) is [_]
        )
        {
            return 1;
        }

        var type = EventReader.UnreadableTypeOf(error);
        var limit = agent.Provider.Options.DeadLetterAfterRejections;
        var unit =
            First.Count == 1 || (type is null && FailedEventExtractor.CanRead(agent.Cache.Serializer, First.Events))
                ? 1
                : First.Count;
        var isRejected =
            _batch.HasEvents
            && (type is not null || ((limit > 0 || sent.Count > unit) && await IsRejectionAsync(error)));
        var before = FailureSoFar();
        var failure = before with
        {
            LastPlace = First.First + unit - 1,
            Attempts = before.Attempts + 1,
            Rejections = before.Rejections + (isRejected ? 1 : 0),
            Error = Describe(error),
            UnreadableType = Shorten(type ?? ""),
            Absence = agent.Cache.Unreachable.TryGetValue(Id.Subscription, out var since)
                ? Time.GetElapsedTime(since)
                : default,
        };
        if (HasLeft)
        {
            return 0;
        }

        agent.Failures.Confirm(failure);
        if (isRejected && sent.Count > unit)
        {
            Narrow(sent, failure, unit);
            return 0;
        }

        return isRejected && limit > 0 && failure.Rejections >= limit && await TryParkAsync(failure) ? unit : 0;
    }

    private async Task<bool> IsRejectionAsync(Exception error) =>
        !monitor.IsOutage(error, Time.GetElapsedTime(_began))
        && await CallMonitor.ProbeAsync(call.Grain, _subscription).WaitAsync(agent.Cache.Stopping.Token) is null;

    private void Narrow(StreamBatch sent, DeliveryFailure failure, int unit)
    {
        var history = agent.Failures.Open(Stream, Id.Subscription);
        if (history.Search is not null || failure.Rejections >= RejectionsOfBatch)
        {
            // Only the rejections of an event by itself count against it.
            history.Search = (Math.Max(unit, sent.Count / 2), history.Search?.Until ?? sent.Parts[^1].Number);
            history.Failure = failure with { Rejections = 0 };
        }
    }

    // The events that have waited for a class which has not returned become dead letters. Later ones are not for it,
    // so these letters need no limit. With one, they could hold the queue for ever.
    private async Task<bool> TryGiveUpAsync(int count, DateTimeOffset ended) =>
        !_batch.HasEvents
        || agent.Queue.Local.ReadEntry(Id.Number)?.Time > ended.UtcTicks
        || await TryParkAsync(
            FailureSoFar() with
            {
                LastPlace = First.First + count - 1,
                Error = GoneForGood,
            },
            isLimited: false
        );

    private async Task<bool> TryParkAsync(DeliveryFailure failure, bool isLimited = true)
    {
        if (agent.Queue.Local.ReadEntry(Id.Number) is not { } entry)
        {
            return false;
        }

        string why;
        try
        {
            var letter = FailedEventExtractor.Of(agent.Cache.Serializer, entry, failure);
            var parked = failure with { Parked = Time.GetUtcNow().UtcTicks };
            var stopping = agent.Cache.Stopping.Token;
            if (
                isLimited
                    ? await agent.Queue.SkipAsync(parked, letter, stopping)
                    : await agent.Queue.ParkBeyondLimitAsync(parked, letter, stopping)
            )
            {
                agent.Failures.OnParked(failure);
                return true;
            }

            why = "the queue's dead letters have reached RaftStreamOptions.MaxQueueBytes.";
        }
        catch (Exception exception) when (exception is RaftException or OutcomeUnknownException)
        {
            // The next attempt finds the skip, or tries again.
            why = exception.Message;
        }

        agent.Failures.Confirm(failure with { Error = $"{failure.Error} It is not parked: {Shorten(why)}" });
        return false;
    }

    private DeliveryFailure FailureSoFar() =>
        History?.Failure is { } known
        && known.Id == (_batch.HasEvents ? Id : Id with { Place = StreamWakeUpEvent.Place })
            ? known
            : new(
                _batch.HasEvents ? Id : Id with { Place = StreamWakeUpEvent.Place },
                Stream,
                call.TargetId,
                (Time.GetUtcNow() - Time.GetElapsedTime(_began)).UtcTicks
            )
            {
                LastPlace = First.First,
            };

    // Lets the agent move past the first events without a call.
    private object? Pass(int count)
    {
        var history = agent.Failures.Open(Stream, Id.Subscription);
        if (!history.HasSkipped)
        {
            history.Handshake = _handshake;
        }

        history.HasSkipped = true;
        if (
            _batch.HasEvents
            && !(
                history.Failure?.Id is { } failing
                && (failing.Number, failing.Place).CompareTo((Id.Number, Id.Place)) > 0
            )
        )
        {
            history.Failure = null;
            history.Search = null;
            history.Lost = 0;
        }

        return After(_batch.Take(count));
    }

    private object? After(StreamBatch done) =>
        done == _batch ? null : OrleansStreaming.ContinueAfter(done.SequenceToken);
}
