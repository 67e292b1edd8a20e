using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary>
/// Lets a job on a silo write a backup with its chain into a <see cref="BackupPlace"/>, or read one from it. The silo says
/// which file is next. Whatever it says, this class reads only the chain that was named and the list of
/// erasures, and writes only through a <see cref="FolderWriter"/>.
/// </summary>
internal sealed class FileTransfer
{
    private readonly Session _session;
    private readonly IRaftBackupSink _sink;

    // Null for a job that only reads.
    private readonly FolderWriter? _writer;

    // Whether a file is sent when the job asks for it; null if the job may not ask for it.
    private readonly Func<string, string, bool?> _offers;

    private string? _failure;

    private FileTransfer(
        Session session,
        IRaftBackupSink sink,
        FolderWriter? writer,
        Func<string, string, bool?> offers
    )
    {
        _session = session;
        _sink = sink;
        _writer = writer;
        _offers = offers;
    }

    /// <inheritdoc cref="JobMonitor.IsStep"/>
    private bool IsStep { get; init; }

    /// <summary>For a job that reads a backup, or an increment and what it builds on.</summary>
    public static FileTransfer Upload(Session session, IRaftBackupSink sink, string name, bool isStep = false) =>
        new(session, new ReadAheadSink(sink), writer: null, (backup, file) =>
            backup == name
            || IncrementName.BaseOf(backup) == IncrementName.Parse(name)?.Base
            || (ErasureFolder.IsName(backup) && file == ErasureFolder.File)
                ? true
                : null
        )
        {
            IsStep = isStep,
        };

    /// <summary>For a job that takes a backup.</summary>
    public static FileTransfer Receive(Session session, IRaftBackupSink sink) =>
        new(session, sink, new FolderWriter(sink, download: null), static (_, _) => null);

    /// <summary>
    /// For a job that copies a backup with its chain. The job skips the links whose manifests it finds in the place, so
    /// those are verified first.
    /// </summary>
    public static async Task<FileTransfer> DownloadAsync(Session session, IRaftBackupSink sink, string name)
    {
        var present = await LocalBackupWork.RunAsync(session, progress =>
            VerifyPresentAsync(sink, IncrementName.BaseOf(name), progress, session.Interrupted)
        );
        if (present.Count > 0)
        {
            session.Note($"Intact folders of this backup that {sink} has already: {NumericText.Of(present.Count)}.");
        }

        return new(session, sink, new FolderWriter(sink, name), (backup, file) =>
            file == BackupManifest.Complete ? present.Contains(backup) : null
        );
    }

    /// <summary>Follows a job to its end, and serves its steps meanwhile.</summary>
    /// <returns>The exit code.</returns>
    public async Task<int> RunAsync(JsonNode job)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_session.Interrupted);
        var serving = ServeAsync($"jobs/{job.Text("id")}/transfer", stop.Token);
        var watching = new JobMonitor(_session, job) { EndsWithCommand = true, IsStep = IsStep }.RunAsync(
            showResult: null
        );
        try
        {
            await await Task.WhenAny(serving, watching);
            var code = await watching;
            if (_writer?.Folder is { } folder)
            {
                _session.Note(
                    IncrementName.Parse(folder) is null
                        ? $"It is in {BackupPlace.FolderOf(_sink, folder)}."
                        : $"It is in {_sink}, with a folder for each increment. New folders: {NumericText.Of(_writer.Count)}."
                );
            }

            return code;
        }
        catch (Exception exception) when (exception is CommandException or OperationCanceledException)
        {
            await stop.CancelAsync();
            await serving.WaitAsync(TimeSpan.FromSeconds(1)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await CleanUpAsync();

            // The job may have seen only that the connection broke.
            if (_failure is not null && !exception.Message.Contains(_failure, StringComparison.Ordinal))
            {
                _session.Note(_failure);
            }

            throw;
        }
    }

    private static async Task<HashSet<string>> VerifyPresentAsync(
        IRaftBackupSink sink,
        string full,
        IProgress<RaftBackupProgress> progress,
        CancellationToken stopping
    )
    {
        var listing = await ChainListing.ReadAsync(sink, full, stopping);
        var links = new List<RaftBackup>();
        foreach (var name in listing.Increments[full].Select(static one => one.Text).Append(full))
        {
            if (await sink.DescribeAsync(name, stopping) is { Problem: null } link)
            {
                links.Add(link);
            }
        }

        var reader = new PartReader(
            sink,
            "Checking the earlier copy of",
            links.Sum(static link => link.Bytes),
            progress
        );
        foreach (var (link, part) in links.SelectMany(static link => link.Parts.Select(part => (link, part))))
        {
            try
            {
                await reader.ReadBytesAsync(link, part, use: null, stopping);
            }
            catch (InvalidDataException exception)
            {
                throw new IOException(
                    $"{BackupPlace.FolderOf(sink, link.Name)} exists already, and {part.File} in it is damaged or missing. "
                        + "Delete that folder, and run the command again.",
                    exception
                );
            }
        }

        return [.. links.Select(static link => link.Name)];
    }

    private async Task ServeAsync(string route, CancellationToken stopping)
    {
        string? failure = null;
        while (true)
        {
            var step = await _session.Client.PostAsync($"{route}/next", ("failure", failure));
            if (step.Text("action") == "end")
            {
                break;
            }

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
            case "read" when _writer is null && (backup, file) == ErasureFolder.Names:
                var names = (await _sink.ListAsync(stopping)).Where(ErasureFolder.IsName);
                using (var content = new MemoryStream(JsonSerializer.SerializeToUtf8Bytes(names)))
                {
                    using var sent = await _session.Client.TransferAsync(route, content, stopping);
                }

                break;
            case "read" when _offers(backup, file) is { } isOffered:
                await using (var content = isOffered ? await _sink.OpenReadAsync(backup, file, stopping) : null)
                {
                    if (content is not null)
                    {
                        using var sent = await _session.Client.TransferAsync(route, content, stopping);
                    }
                }

                break;
            case "write" when _writer is not null:
                using (var response = await _session.Client.TransferAsync(route, content: null, stopping))
                {
                    await _writer.WriteAsync(
                        backup,
                        file,
                        await response.Content.ReadAsStreamAsync(stopping),
                        stopping
                    );
                }

                break;
            case "delete" when _writer is not null:
                await _writer.DeleteAsync(backup, file, stopping);
                break;
            case "wait" or "delete":
                break;
            default:
                throw new IOException(
                    $"The silo has asked to {action} {file} of '{backup}', which this command does not do."
                );
        }
    }

    private async Task CleanUpAsync()
    {
        if (_writer is null)
        {
            return;
        }

        try
        {
            if (!_writer.IsComplete || _failure is not null)
            {
                await _writer.AbandonAsync();
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            _session.Note($"The incomplete backup could not be deleted: {exception.Message}");
        }

        if (_writer.Count > 1)
        {
            _session.Note("The complete folders are kept. Run the command again to copy the rest.");
        }
    }
}
