using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary>
/// Lets a job on a silo write one backup into a <see cref="BackupPlace"/>, or read one from it. The silo says which file
/// is next. Whatever it says, this class reads only the backup that was named, writes only into a new folder, and deletes
/// only what it has written.
/// </summary>
/// <param name="session">The command's session.</param>
/// <param name="sink">The place.</param>
/// <param name="upload">The backup that the job may read; null for a job that writes.</param>
internal sealed class FileTransfer(Session session, IRaftBackupSink sink, string? upload)
{
    private readonly HashSet<string> _written = [];
    private string? _folder;
    private string? _failure;

    /// <inheritdoc cref="JobWatch.IsStep"/>
    public bool IsStep { get; init; }

    /// <summary>Follows a job to its end, and serves its steps meanwhile.</summary>
    /// <returns>The exit code.</returns>
    public async Task<int> RunAsync(JsonNode job)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        var serving = ServeAsync($"jobs/{job.Text("id")}/transfer", stop.Token);
        var watching = new JobWatch(session, job) { EndsWithCommand = true, IsStep = IsStep }.RunAsync(
            showResult: null
        );
        try
        {
            await await Task.WhenAny(serving, watching);
            var code = await watching;
            if (_folder is not null)
            {
                session.Note($"It is in {BackupPlace.FolderOf(sink, _folder)}.");
            }

            return code;
        }
        catch (Exception exception) when (exception is CommandException or OperationCanceledException)
        {
            await stop.CancelAsync();
            await serving.WaitAsync(TimeSpan.FromSeconds(1)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!_written.Contains(BackupCommand.Manifest) || _failure is not null)
            {
                await DeleteWrittenAsync();
            }

            // The job may have seen only that the connection broke.
            if (_failure is not null && !exception.Message.Contains(_failure, StringComparison.Ordinal))
            {
                session.Note(_failure);
            }

            throw;
        }
    }

    private async Task ServeAsync(string route, CancellationToken stopping)
    {
        string? failure = null;
        while (
            await session.Client.PostAsync($"{route}/next", ("failure", failure)) is var step
            && step.Text("action") != "end"
        )
        {
            stopping.ThrowIfCancellationRequested();
            try
            {
                await DoAsync(step.Text("action"), step.Text("backup"), step.Text("file"), $"{route}/file", stopping);
                failure = null;
            }
            catch (Exception exception)
                when (exception
                        is HttpRequestException
                            or HttpIOException
                            or IOException { InnerException: System.Net.Sockets.SocketException }
                )
            {
                // The job has failed or starts again, and says so itself.
                failure = $"The transfer of {step.Text("file")} broke off: {exception.GetBaseException().Message}";
            }
            catch (Exception exception)
                when (exception is IOException or UnauthorizedAccessException or ArgumentException)
            {
                _failure = failure = exception.Message;
            }
        }
    }

    private async Task DoAsync(string action, string backup, string file, string route, CancellationToken stopping)
    {
        switch (action)
        {
            case "read" when backup == upload:
                await using (var content = await sink.OpenReadAsync(backup, file, stopping))
                {
                    if (content is not null)
                    {
                        using var sent = await session.Client.TransferAsync(route, content, stopping);
                    }
                }

                break;
            case "write" when upload is null:
                await RequireOwnAsync(backup, file, stopping);
                await WriteAsync(backup, file, route, stopping);
                break;
            case "delete" when backup == _folder && _written.Remove(file):
                await sink.DeleteAsync(backup, file, stopping);
                break;
            case "wait" or "delete":
                break;
            default:
                throw new IOException(
                    $"The silo has asked to {action} {file} of '{backup}', which this command does not do."
                );
        }
    }

    private async Task WriteAsync(string backup, string file, string route, CancellationToken stopping)
    {
        using var response = await session.Client.TransferAsync(route, content: null, stopping);

        // A write that fails may still have stored its file. But the first file claims the name, and if that fails, the
        // file may be that of another command.
        if (_written.Count > 0)
        {
            _written.Add(file);
        }

        await sink.WriteAsync(backup, file, await response.Content.ReadAsStreamAsync(stopping), stopping);
        _written.Add(file);
    }

    private async Task RequireOwnAsync(string backup, string file, CancellationToken stopping)
    {
        var folder = BackupPlace.FolderOf(sink, backup);

        // An object store has no folders, so it is asked for the files that show a backup.
        string[] signs = _folder is null ? [BackupCommand.Manifest, BackupCommand.Incomplete, file] : [file];
        if (
            sink is RaftBackupDirectory
                ? _folder is null && Path.Exists(folder)
                : await signs
                    .ToAsyncEnumerable()
                    .AnyAsync(async (one, token) => await sink.HasAsync(backup, one, token), stopping)
        )
        {
            throw new IOException($"{folder} exists already. Choose another name or directory.");
        }

        _folder ??= backup;
        if (backup != _folder)
        {
            throw new IOException($"The silo has sent {file} of a second backup, '{backup}'.");
        }
    }

    private async Task DeleteWrittenAsync()
    {
        try
        {
            // The manifest first, so that what is left never counts as a backup.
            foreach (var file in _written.ToArray().OrderBy(static file => file != BackupCommand.Manifest))
            {
                await sink.DeleteAsync(_folder!, file, CancellationToken.None);
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            session.Note($"The incomplete backup could not be deleted: {exception.Message}");
        }
    }
}
