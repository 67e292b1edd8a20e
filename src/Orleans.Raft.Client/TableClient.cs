using System.Collections.Concurrent;
using System.Text;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Reads and changes the membership table through any voter, preferably the one in this process. Each change has a
/// nonce, so that it is applied once however often it is sent.
/// </summary>
internal sealed class TableClient(Func<IReadOnlyList<ITableServer>> servers, TimeProvider time)
{
    // After this many attempts a local read accepts any voter's table, a writer's read no longer waits for its turn,
    // and the client moves on from a busy voter to the next.
    private const int StrictAttempts = 8;
    private static readonly TimeSpan TryTime = TimeSpan.FromSeconds(2.5);
    private static readonly string Silence = $"no answer within {TryTime.TotalSeconds} s";
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(250), 1.5);

    // Voters whose last request got no answer, and when. A machine without power keeps its connections for seconds.
    private readonly ConcurrentDictionary<string, long> _silent = new(StringComparer.Ordinal);

    // The group whose table was read; empty before the first time.
    private Guid _group;
    private volatile string _preferred = "";
    private volatile bool _hasPreferredOwn;

    // The last failure since a success that was more than silence, such as a refused secret.
    private string _cause = "";

    /// <summary>Why the last attempt failed and, if it got no answer, why an earlier one did.</summary>
    public string Failure { get; private set; } = "";

    /// <summary>Reads the table.</summary>
    /// <param name="isLinearizable">False where an older table will do, as for gateways.</param>
    /// <param name="cancellationToken">Ends the attempts.</param>
    /// <param name="writer">The silo that is about to change the table; it waits for its turn. Empty for none.</param>
    /// <exception cref="TableUnavailableException">No voter has answered in time.</exception>
    public async Task<TableView> ReadAsync(bool isLinearizable, CancellationToken cancellationToken, string writer = "")
    {
        var answer = await SendAsync(
                FrameKind.Read,
                attempt => Body(isLinearizable, attempt, writer),
                cancellationToken
            )
            .ConfigureAwait(false);
        var table = TableView.Decode(answer.Body);
        if (_group == Guid.Empty || !isLinearizable)
        {
            // A client that only looks for gateways follows a cluster that was created anew.
            _group = table.Group;
        }

        return table.Group == _group
            ? table
            : throw new TableUnavailableException(
                $"The clustering group is {table.Group}; this process has worked with {_group}: restart it."
            );
    }

    /// <summary>Changes the table.</summary>
    /// <exception cref="TableUnavailableException">No voter has answered in time, or an earlier answer was lost and
    /// another silo has written since: the change may have been done.</exception>
    public async Task<TableResult> ChangeAsync(TableCommand command, CancellationToken cancellationToken)
    {
        var named = command with { Nonce = Platform.Current.NewGuid(), Group = _group };
        var answer = await AskAsync(FrameKind.Submit, named.Encode(), cancellationToken).ConfigureAwait(false);
        var result = TableOutcome.Decode(answer.Body).Result;
        return result switch
        {
            TableResult.OtherGroup => throw new TableUnavailableException(
                $"The clustering group is no longer {_group}, with which this process has worked: restart it."
            ),
            TableResult.Conflict when answer.IsRepeated => throw new TableUnavailableException(
                "Whether the table was changed is not known: an answer was lost, and another silo has written since."
            ),
            _ => result,
        };
    }

    /// <summary>Sends a request to one voter after the other until a voter has carried it out.</summary>
    /// <param name="kind">The kind of request.</param>
    /// <param name="body">Its content.</param>
    /// <param name="cancellationToken">Ends the attempts.</param>
    /// <param name="onRetry">Sees each answer after which the request is repeated; its exception ends the attempts.</param>
    /// <exception cref="TableUnavailableException">No voter has done so in time, or a voter refuses the request for
    /// good.</exception>
    public Task<Answer> AskAsync(
        FrameKind kind,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken,
        Func<Answer, Task>? onRetry = null
    ) => SendAsync(kind, _ => body, cancellationToken, onRetry);

    private static ReadOnlyMemory<byte> Body(bool isLinearizable, int attempt, string writer)
    {
        var takesAny = attempt > StrictAttempts;
        if (isLinearizable)
        {
            byte[] query = [(byte)ReadMode.Linearizable, .. Encoding.UTF8.GetBytes(takesAny ? "" : writer)];
            return query;
        }

        return new[] { (byte)(takesAny ? ReadMode.LocalAlone : ReadMode.Local) };
    }

    private async Task<Answer> SendAsync(
        FrameKind kind,
        Func<int, ReadOnlyMemory<byte>> body,
        CancellationToken cancellationToken,
        Func<Answer, Task>? onRetry = null
    )
    {
        PreferOwnOnce();
        var pauses = 0;
        var redirected = "";
        var isRepeated = false;
        for (var attempt = 1; ; attempt++)
        {
            var preferred = _preferred;
            var server = Choose(redirected.Length > 0 ? redirected : preferred, attempt);
            var answer = server is null
                ? Answer.NotReady("no voter is known")
                : await TryAsync(server, kind, body(attempt), cancellationToken).ConfigureAwait(false);
            switch (answer.Status)
            {
                case AnswerStatus.Ok:
                    if (redirected.Length == 0 && _preferred == preferred)
                    {
                        _preferred = server!.Name;
                    }

                    _cause = "";
                    return answer with { IsRepeated = isRepeated };
                case AnswerStatus.Refused:
                    throw new TableUnavailableException($"Voter {server!.Name} refuses {kind}: {answer.Text}");
                case AnswerStatus.NotLeader when answer.Leader.Length > 0 && answer.Leader != redirected:
                    redirected = answer.Leader;
                    continue;
            }

            redirected = "";
            isRepeated |= answer.Status is AnswerStatus.Busy || answer.IsRepeated;

            // A voter is busy for a moment during an election, and for good while it is cut off from the others.
            if (answer.Status is not AnswerStatus.Busy || attempt > StrictAttempts)
            {
                _preferred = "";
            }

            var failure = $"{server?.Name}: {answer}";
            var isSilence = answer.Text == Silence;
            if (!isSilence)
            {
                _cause = failure;
            }

            Failure = isSilence && _cause.Length > 0 ? $"{failure}; before that, {_cause}" : failure;
            if (onRetry is not null)
            {
                await onRetry(answer).ConfigureAwait(false);
            }

            await Task.Delay(Pauses.After(pauses++), time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested)
            {
                throw Late(kind);
            }
        }
    }

    // A silo's first requests come before its own voter is ready, and it would stay with the voter that answered them.
    // That costs two more messages for each renewal of its lease. If the own voter fails later, it may be cut off, and
    // is not tried first again.
    private void PreferOwnOnce()
    {
        if (!_hasPreferredOwn && servers().FirstOrDefault(static server => server.IsReadyHere) is { } own)
        {
            _hasPreferredOwn = true;
            _preferred = own.Name;
        }
    }

    // Chooses the wanted voter if it is available; else the voters in turn, the silent ones last.
    private ITableServer? Choose(string wanted, int attempt)
    {
        var all = servers();
        return all.Count == 0
            ? null
            : all.FirstOrDefault(server => string.Equals(server.Name, wanted, StringComparison.OrdinalIgnoreCase))
                ?? all.OrderBy(server => _silent.GetValueOrDefault(server.Name, long.MinValue))
                    .ElementAt((attempt - 1) % all.Count);
    }

    private async Task<Answer> TryAsync(
        ITableServer server,
        FrameKind kind,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CancellationTokenSource(TryTime, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            var answer = await server.AskAsync(kind, body, either.Token).ConfigureAwait(false);
            _silent.TryRemove(server.Name, out _);
            return answer;
        }
        catch (OperationCanceledException)
        {
            // The next operation may have less time than one attempt takes, and must not spend it on this server.
            _silent[server.Name] = time.GetTimestamp();
            if (_preferred == server.Name)
            {
                _preferred = "";
            }

            return cancellationToken.IsCancellationRequested ? throw Late(kind) : Lost(Silence);
        }
        catch (Exception failure) when (failure is TransportException or WireFormatException)
        {
            return Lost(failure.Message);
        }
    }

    private static Answer Lost(string why) => Answer.NotReady(why) with { IsRepeated = true };

    private TableUnavailableException Late(FrameKind kind) =>
        new($"The clustering group has not answered {kind} in time. Last: {Failure}");
}
