using System.Runtime.CompilerServices;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Reads the parts of backups from a sink, compares each with its manifest, and reports the bytes so far.</summary>
/// <param name="sink">Where they are.</param>
/// <param name="activity">What the reports call the work, such as "Verifying".</param>
/// <param name="total">The bytes of all parts that will be read.</param>
/// <param name="progress">Gets the reports.</param>
internal sealed class PartReader(
    IRaftBackupSink sink,
    string activity,
    long total,
    IProgress<RaftBackupProgress>? progress
)
{
    private readonly RemainingTimeEstimator _left = new(Platform.Current.Time);
    private long _done;

    /// <summary>The metadata of the part whose records were last read to their end; empty if it has none.</summary>
    public ReadOnlyMemory<byte> Metadata { get; private set; }

    /// <summary>Hands the stored bytes of a part to a function, and compares them with the manifest afterwards.</summary>
    /// <exception cref="InvalidDataException">The part is missing or damaged.</exception>
    public async Task ReadBytesAsync(
        RaftBackup backup,
        RaftBackupPart part,
        Func<Stream, Task>? use,
        CancellationToken cancellationToken
    )
    {
        await using var file = await OpenAsync(backup, part, cancellationToken);
        await using var stored = Count(part, file);
        if (use is not null)
        {
            await use(stored);
        }

        await stored.RequireAsync(backup.Name, part, cancellationToken);
    }

    /// <summary>The records of a part. They are known to be the manifest's only when the enumeration has ended.</summary>
    /// <exception cref="InvalidDataException">The part is missing or damaged, or this release can't read it.</exception>
    public async IAsyncEnumerable<RaftStateRecord> ReadRecordsAsync(
        RaftBackup backup,
        RaftBackupPart part,
        BackupKeys keys,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await using var file = await OpenAsync(backup, part, cancellationToken);
        await using var stored = Count(part, file);
        await using var decrypted = keys.Decrypt(backup, part, stored);
        var reader = new BackupReader(decrypted ?? stored, backup.Increment is not null);
        await using var records = reader.ReadAsync(part.Name, cancellationToken).GetAsyncEnumerator(cancellationToken);
        var count = 0L;
        for (; await MoveNextAsync(); count++)
        {
            yield return records.Current;
        }

        await stored.RequireAsync(backup.Name, part, cancellationToken);
        Metadata = reader.Metadata;
        if (count != part.Records)
        {
            throw BackupManifest.Damaged(backup.Name, $"{part.File} has {count} records instead of {part.Records}");
        }

        async ValueTask<bool> MoveNextAsync()
        {
            try
            {
                return await records.MoveNextAsync();
            }
            catch (InvalidDataException exception) when (BackupManifest.NameIn(exception) is null)
            {
                // If the file does not match its checksum, that is the better explanation.
                await stored.RequireAsync(backup.Name, part, cancellationToken);
                throw BackupManifest.Damaged(backup.Name, $"in {part.File}, {exception.Message.TrimEnd('.')}");
            }
        }
    }

    /// <summary>Reads all records of a backup, or only compares the checksums if it is encrypted and there are no keys.</summary>
    /// <exception cref="InvalidDataException">A part is missing or damaged, or this release can't read it.</exception>
    public async Task VerifyAsync(RaftBackup backup, BackupKeys? keys, CancellationToken cancellationToken)
    {
        foreach (var part in backup.Parts)
        {
            if (keys is null && backup.Encryption is not null)
            {
                await ReadBytesAsync(backup, part, use: null, cancellationToken);
            }
            else
            {
                await ReadRecordsAsync(backup, part, keys ?? new BackupKeys([]), cancellationToken)
                    .LongCountAsync(cancellationToken);
            }
        }
    }

    private async Task<Stream> OpenAsync(RaftBackup backup, RaftBackupPart part, CancellationToken cancellationToken) =>
        await sink.OpenReadAsync(backup.Name, part.File, cancellationToken)
        ?? throw BackupManifest.Damaged(backup.Name, $"{part.File} is missing");

    private ChecksumStream Count(RaftBackupPart part, Stream file)
    {
        var before = _done;
        var message = $"{activity} {part.File}.";
        _done += part.Bytes;
        return new ChecksumStream(file, read =>
            progress?.Report(new(before + read, total, message) { TimeLeft = _left.After(before + read, total) })
        );
    }
}
