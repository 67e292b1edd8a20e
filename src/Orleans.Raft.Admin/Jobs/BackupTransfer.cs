using System.Text.Json;
using System.Threading.Channels;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Admin;

/// <summary>
/// A sink whose files are on the machine of the caller that started a job, so that a backup needs no directory on any silo.
/// Each call of the job becomes a step. The caller asks for the next step, which also confirms the one before, and sends
/// or receives the step's file in a request of its own. These requests may reach any silo, where a
/// <see cref="TransferRelay"/> turns them into messages for this class. A file passes in chunks, of which two are buffered.
/// </summary>
/// <param name="canRead">Whether the caller expects to be asked for files. Otherwise the job finds none.</param>
/// <param name="time">Limits the waits for the caller.</param>
internal sealed class BackupTransfer(bool canRead, TimeProvider time) : IRaftBackupSink
{
    public const int ChunkBytes = 256 * 1024;

    // Longer than the caller repeats a request to an object store.
    private static readonly TimeSpan CallerLimit = TimeSpan.FromMinutes(3);

    // Well below the timeout of a call between silos.
    private static readonly TimeSpan PollLimit = TimeSpan.FromSeconds(1);

    private readonly Channel<Step> _steps = Channel.CreateBounded<Step>(1);
    private volatile Step? _current;
    private int _count;

    /// <summary>Whether the caller expects to be asked for its list of erasures.</summary>
    public bool ListsErasures { get; init; }

    /// <summary>Tells the caller that no step follows.</summary>
    public void End()
    {
        _steps.Writer.TryComplete();
        _current?.Break("The job has ended.");
    }

    /// <summary>Answers a message within a second.</summary>
    public async Task<TransferReply> HandleAsync(TransferMessage message)
    {
        using var poll = new CancellationTokenSource(PollLimit, time);
        try
        {
            return (message.Operation, _current) switch
            {
                (TransferOperation.Next, _) => await NextAsync(message.Failure, poll.Token),
                (TransferOperation.Open, { Action: not "delete" } step) when step.Opened.TrySetResult() => step.Reply,
                (_, null) => new(TransferReply.Broken),
                (_, { } step) when step.Number != message.Step => new(TransferReply.Broken),
                (TransferOperation.Pull, { } step) => await step.PullAsync(poll.Token),
                (TransferOperation.Push, { } step) => await step.PushAsync(message.Data ?? [], poll.Token),
                (_, { } step) => step.Close(message.Failure),
            };
        }
        catch (OperationCanceledException) when (poll.IsCancellationRequested)
        {
            return new(TransferReply.Wait);
        }
    }

    /// <inheritdoc/>
    public async Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken)
    {
        var step = await BeginAsync("write", backup, file, cancellationToken)
            ?? throw new IOException($"The caller has not fetched {file}.");
        try
        {
            var buffer = new byte[ChunkBytes];
            while (await content.ReadAtLeastAsync(buffer, ChunkBytes, false, cancellationToken) is > 0 and var length)
            {
                var writing = step.Chunks.Writer.WriteAsync(buffer[..length], cancellationToken);
                await WithinAsync(writing.AsTask(), cancellationToken);
            }

            step.Close(failure: null);
        }
        catch (ChannelClosedException exception)
        {
            throw new IOException($"The caller has stopped receiving {file}.", exception);
        }
        finally
        {
            // Unless the file is complete: the caller must not take what it has received for the whole file.
            step.Break("The job has failed.");
        }

        await RequireConfirmedAsync(step, cancellationToken);
        if (!step.IsReceived)
        {
            throw new IOException($"The caller has not received all of {file}.");
        }
    }

    /// <inheritdoc/>
    public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken) =>
        canRead && await BeginAsync("read", backup, file, cancellationToken) is { } step
            ? new Upload(this, step)
            : null;

    /// <summary>Lists only the folders of erasures.</summary>
    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        if (!ListsErasures)
        {
            return [];
        }

        var (backup, file) = ErasureFolder.Names;
        await using var names = await OpenReadAsync(backup, file, cancellationToken);
        if (names is null)
        {
            return [];
        }

        return await JsonSerializer.DeserializeAsync<string[]>(names, cancellationToken: cancellationToken) ?? [];
    }

    /// <inheritdoc/>
    public async Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
        await BeginAsync("delete", backup, file, cancellationToken);

    /// <inheritdoc/>
    public override string ToString() => "the caller's directory";

    private async Task<TransferReply> NextAsync(string? failure, CancellationToken poll)
    {
        if (Interlocked.Exchange(ref _current, null) is { } done)
        {
            done.Break(failure ?? $"The caller has not sent all of {done.File}.");
            done.Confirmed.TrySetResult(failure);
        }

        if (!await _steps.Reader.WaitToReadAsync(poll))
        {
            return new(TransferReply.End);
        }

        return _steps.Reader.TryRead(out var step) ? (_current = step).Reply : new(TransferReply.Wait);
    }

    // Null if the caller confirms the step without a request for its file.
    private async Task<Step?> BeginAsync(string action, string backup, string file, CancellationToken cancellationToken)
    {
        var step = new Step(Interlocked.Increment(ref _count), action, backup, file);
        try
        {
            await WithinAsync(_steps.Writer.WriteAsync(step, cancellationToken).AsTask(), cancellationToken);
            await WithinAsync(Task.WhenAny(step.Opened.Task, step.Confirmed.Task), cancellationToken);
            if (!step.Opened.TrySetCanceled(cancellationToken))
            {
                return step;
            }

            await RequireConfirmedAsync(step, cancellationToken);
            return null;
        }
        catch (Exception exception)
        {
            step.Break(exception.Message);
            throw;
        }
    }

    private async Task RequireConfirmedAsync(Step step, CancellationToken cancellationToken)
    {
        await WithinAsync(step.Confirmed.Task, cancellationToken);
        if (await step.Confirmed.Task is { } failure)
        {
            throw new IOException(failure);
        }
    }

    private async Task WithinAsync(Task task, CancellationToken cancellationToken)
    {
        try
        {
            await task.WaitAsync(CallerLimit, time, cancellationToken);
        }
        catch (TimeoutException)
        {
            task.Ignore();
            throw new IOException("The caller that has the backup's directory no longer answers.");
        }
    }

    private sealed record Step(int Number, string Action, string Backup, string File)
    {
        private const TaskCreationOptions Later = TaskCreationOptions.RunContinuationsAsynchronously;

        private volatile bool _isReceived;

        public TransferReply Reply => new(Action, Number, Backup, File);

        /// <summary>Whether the caller's request was given the end of the file.</summary>
        public bool IsReceived => _isReceived;

        public Channel<byte[]> Chunks { get; } = Channel.CreateBounded<byte[]>(2);

        public TaskCompletionSource Opened { get; } = new(Later);

        /// <summary>Null if the caller has done the step, or why it could not.</summary>
        public TaskCompletionSource<string?> Confirmed { get; } = new(Later);

        /// <summary>Fails the file, unless it has ended.</summary>
        public void Break(string failure) => Close(failure);

        public TransferReply Close(string? failure)
        {
            Chunks.Writer.TryComplete(failure is null ? null : new IOException(failure));
            Chunks.Reader.Completion.Ignore();
            return new(TransferReply.End);
        }

        public async Task<TransferReply> PullAsync(CancellationToken poll)
        {
            try
            {
                _isReceived = !await Chunks.Reader.WaitToReadAsync(poll);
                if (_isReceived)
                {
                    return new(TransferReply.End);
                }

                if (Chunks.Reader.TryRead(out var chunk))
                {
                    return new(TransferReply.Chunk, Data: chunk);
                }

                return new(TransferReply.Wait);
            }
            catch (IOException)
            {
                return new(TransferReply.Broken);
            }
        }

        public async Task<TransferReply> PushAsync(byte[] chunk, CancellationToken poll)
        {
            try
            {
                if (!await Chunks.Writer.WaitToWriteAsync(poll))
                {
                    return new(TransferReply.End);
                }

                if (Chunks.Writer.TryWrite(chunk))
                {
                    return new(TransferReply.Chunk);
                }

                return new(TransferReply.Wait);
            }
            catch (IOException)
            {
                return new(TransferReply.Broken);
            }
        }
    }

    private sealed class Upload(BackupTransfer transfer, Step step) : ForwardStream
    {
        private ReadOnlyMemory<byte> _rest;

        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            while (_rest.IsEmpty)
            {
                var waiting = step.Chunks.Reader.WaitToReadAsync(cancellationToken).AsTask();
                await transfer.WithinAsync(waiting, cancellationToken);
                if (!await waiting)
                {
                    return 0;
                }

                _rest = step.Chunks.Reader.TryRead(out var chunk) ? chunk : default;
            }

            var length = Math.Min(buffer.Length, _rest.Length);
            _rest[..length].CopyTo(buffer);
            _rest = _rest[length..];
            return length;
        }

        protected override void Dispose(bool disposing)
        {
            step.Close(failure: null);
            base.Dispose(disposing);
        }
    }
}
