using System.Threading.Channels;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Admin;

/// <summary>
/// A sink whose files are on the machine of the caller that started a job, so that a backup needs no directory on any silo.
/// Each call of the job becomes a step. The caller asks for the next step, which also confirms the one before, and sends
/// or receives the step's file in a request of its own. Nothing is buffered.
/// </summary>
/// <param name="isUpload">True if the job reads the caller's files, false if it writes them.</param>
/// <param name="time">Limits the waits for the caller.</param>
internal sealed class BackupTransfer(bool isUpload, TimeProvider time) : IRaftBackupSink
{
    private const int CopyBytes = 256 * 1024;

    private static readonly TimeSpan CallerLimit = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan PollLimit = TimeSpan.FromSeconds(10);

    private readonly Channel<Step> _steps = Channel.CreateBounded<Step>(1);
    private volatile Step? _current;

    /// <summary>Tells the caller that no step follows.</summary>
    public void End() => _steps.Writer.TryComplete();

    /// <summary>Confirms the step before, and waits a while for the next one.</summary>
    /// <param name="failure">Why the caller could not do the step before; null if it has.</param>
    /// <param name="aborted">Ends the wait.</param>
    public async Task<object> NextAsync(string? failure, CancellationToken aborted)
    {
        Interlocked.Exchange(ref _current, null)?.Confirmed.TrySetResult(failure);
        var waiting = _steps.Reader.WaitToReadAsync(aborted).AsTask();
        await Task.WhenAny(waiting, Task.Delay(PollLimit, time, aborted));
        if (!_steps.Reader.TryRead(out var step))
        {
            return new { Action = _steps.Reader.Completion.IsCompleted ? "end" : "wait" };
        }

        _current = step;
        return new
        {
            step.Action,
            step.Backup,
            step.File,
        };
    }

    /// <summary>Lends a request to the current step, for its file.</summary>
    public async Task ServeAsync(HttpContext context)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
        {
            limit.MaxRequestBodySize = null;
        }

        if (_current is not { Action: not "delete" } step || !step.Request.TrySetResult(context))
        {
            throw new AdminException(409, "The job does not expect a file now.");
        }

        await step.Served.Task;
    }

    /// <inheritdoc/>
    public async Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken)
    {
        var step = new Step("write", backup, file);
        if (await ConnectAsync(step, cancellationToken) is not { } context)
        {
            throw new IOException($"The caller has not fetched {file}.");
        }

        try
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(
                cancellationToken,
                context.RequestAborted
            );
            context.Response.ContentType = "application/octet-stream";
            await content.CopyToAsync(context.Response.Body, CopyBytes, either.Token);
        }
        catch (Exception exception)
        {
            // The caller must not take what it has received for the whole file.
            var isLost = context.RequestAborted.IsCancellationRequested;
            context.Abort();
            if (isLost && !cancellationToken.IsCancellationRequested)
            {
                throw new IOException($"The caller has stopped receiving {file}.", exception);
            }

            throw;
        }
        finally
        {
            step.Served.TrySetResult();
        }

        await RequireConfirmedAsync(step, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
    {
        var step = new Step("read", backup, file);
        return isUpload && await ConnectAsync(step, cancellationToken) is { } context
            ? new Upload(context.Request.Body, step)
            : null;
    }

    /// <inheritdoc/>
    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<string>>([]);

    /// <inheritdoc/>
    public async Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
        await ConnectAsync(new Step("delete", backup, file), cancellationToken);

    /// <inheritdoc/>
    public override string ToString() => "the caller's directory";

    // Null if the caller confirms the step without a request for its file.
    private async Task<HttpContext?> ConnectAsync(Step step, CancellationToken cancellationToken)
    {
        try
        {
            await WithinAsync(_steps.Writer.WriteAsync(step, cancellationToken).AsTask(), cancellationToken);
            await WithinAsync(Task.WhenAny(step.Request.Task, step.Confirmed.Task), cancellationToken);
            if (!step.Request.TrySetCanceled(cancellationToken))
            {
                return await step.Request.Task;
            }

            await RequireConfirmedAsync(step, cancellationToken);
            return null;
        }
        catch (Exception)
        {
            step.Served.TrySetResult();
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
            throw new IOException("The caller that has the backup's directory no longer answers.");
        }
    }

    private sealed record Step(string Action, string Backup, string File)
    {
        private const TaskCreationOptions Later = TaskCreationOptions.RunContinuationsAsynchronously;

        public TaskCompletionSource<HttpContext> Request { get; } = new(Later);

        /// <summary>Completes when the job no longer uses the request.</summary>
        public TaskCompletionSource Served { get; } = new(Later);

        /// <summary>Null if the caller has done the step, or why it could not.</summary>
        public TaskCompletionSource<string?> Confirmed { get; } = new(Later);
    }

    private sealed class Upload(Stream body, Step step) : ForwardStream
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            body.ReadAsync(buffer, cancellationToken);

        protected override void Dispose(bool disposing)
        {
            step.Served.TrySetResult();
            base.Dispose(disposing);
        }
    }
}
