using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Orleans.Raft.Admin;

/// <summary>
/// Serves one request of a <see cref="BackupTransfer"/>. Behind a load balancer each request may reach another silo, so
/// this class passes it on to the silo that runs the job, in messages that each carry at most one chunk.
/// </summary>
internal sealed class TransferRelay(AdminSilo silo, JobView job)
{
    /// <summary>Confirms the step before, and waits a moment for the next one.</summary>
    /// <param name="failure">Why the caller could not do the step before; null if it has.</param>
    public async Task<object> NextAsync(string? failure)
    {
        var step = await SendAsync(new(job.Id, TransferOperation.Next, Failure: failure));
        return step.File is null
            ? new { step.Action }
            : new
            {
                step.Action,
                step.Backup,
                step.File,
            };
    }

    /// <summary>Sends or receives the file of the current step.</summary>
    public async Task ServeAsync(HttpContext context)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
        {
            limit.MaxRequestBodySize = null;
        }

        var step = await SendAsync(new(job.Id, TransferOperation.Open));
        if (step.Action == TransferReply.Broken)
        {
            throw new AdminException(409, "The job does not expect a file now.");
        }

        var close = new TransferMessage(job.Id, TransferOperation.Close, step.Step);
        try
        {
            if (step.Action == "write")
            {
                await DownloadAsync(step.Step, context);
            }
            else
            {
                await UploadAsync(step.Step, context);
            }
        }
        catch (Exception exception)
        {
            // The caller must not take what it has received for the whole file.
            context.Abort();
            close = close with { Failure = $"The transfer of {step.File} broke off: {exception.Message}" };
        }

        await SendAsync(close);
    }

    private async Task DownloadAsync(int step, HttpContext context)
    {
        context.Response.ContentType = "application/octet-stream";
        var pull = new TransferMessage(job.Id, TransferOperation.Pull, step);
        while (await PassAsync(pull, context.RequestAborted) is { Data: { } chunk })
        {
            await context.Response.Body.WriteAsync(chunk, context.RequestAborted);
        }
    }

    private async Task UploadAsync(int step, HttpContext context)
    {
        var body = context.Request.Body;
        var buffer = new byte[BackupTransfer.ChunkBytes];
        var aborted = context.RequestAborted;
        while (await body.ReadAtLeastAsync(buffer, buffer.Length, false, aborted) is > 0 and var length)
        {
            var push = new TransferMessage(job.Id, TransferOperation.Push, step, Data: buffer[..length]);
            if (await PassAsync(push, aborted) is { Action: TransferReply.End })
            {
                return;
            }
        }
    }

    // Waits for as long as the job runs and the caller is connected.
    private async Task<TransferReply> PassAsync(TransferMessage message, CancellationToken aborted)
    {
        TransferReply reply;
        do
        {
            aborted.ThrowIfCancellationRequested();
            reply = await SendAsync(message);
        } while (reply.Action == TransferReply.Wait);
        return reply.Action == TransferReply.Broken ? throw new IOException("The job has given up the file.") : reply;
    }

    private async Task<TransferReply> SendAsync(TransferMessage message) =>
        (
            silo.Jobs.Find(job.Id) is { Transfer: { } own }
                ? await own.HandleAsync(message)
                : await silo.AskAsync<TransferReply>(
                    job.Silo,
                    AdminRequestKind.Transfer,
                    JsonSerializer.Serialize(message, AdminJson.Options)
                )
        ) ?? throw new AdminException(404, $"The silo {job.Silo} does not transfer files for the job '{job.Id}'.");
}
