using System.Text;
using System.Text.Json;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>An erasure that has completed. It is stored as JSON.</summary>
internal sealed record ListedErasure(ErasureEntry Entry, StoredReceipt Receipt);

/// <summary>
/// The list of erasures in a place for backups. A backup can't know of later erasures, and the cluster that knows may
/// be lost. So each erasure leaves a file in an <see cref="ErasureFolder"/>, which is JSON with a checksum.
/// </summary>
internal static class ErasureList
{
    /// <summary>Adds an erasure. Silos that share the place find it there already.</summary>
    public static async Task AddAsync(IRaftBackupSink sink, ListedErasure erasure, CancellationToken cancellationToken)
    {
        var folder = ErasureFolder.NameOf(erasure.Receipt.Id, erasure.Receipt.Deleted);
        if (await BackupManifest.ReadBytesAsync(sink, folder, ErasureFolder.File, cancellationToken) is { } found)
        {
            if (TryParse(found) is not null)
            {
                return;
            }

            // A crash has interrupted its writing.
            await sink.DeleteAsync(folder, ErasureFolder.File, cancellationToken);
        }

        var text = JsonSerializer.Serialize(erasure, BackupManifest.Json);
        var whole = $"{{\"sha256\": \"{BackupManifest.ChecksumOf(text)}\", \"erasure\": {text}}}\n";
        using var content = new MemoryStream(Encoding.UTF8.GetBytes(whole), writable: false);
        await sink.WriteAsync(folder, ErasureFolder.File, content, cancellationToken);
    }

    /// <summary>Reads one erasure; null if its folder is empty.</summary>
    /// <exception cref="InvalidDataException">It is damaged.</exception>
    public static async Task<ListedErasure?> ReadAsync(
        IRaftBackupSink sink,
        string folder,
        CancellationToken cancellationToken
    )
    {
        if (await BackupManifest.ReadBytesAsync(sink, folder, ErasureFolder.File, cancellationToken) is not { } bytes)
        {
            return null;
        }

        return TryParse(bytes)
            ?? throw new InvalidDataException(
                $"The file {folder}/{ErasureFolder.File} in {sink} is damaged, so it is not known which grains were "
                    + "erased. Copy it again. If you delete it instead, run that erasure again after the restore."
            );
    }

    private static ListedErasure? TryParse(byte[] bytes)
    {
        try
        {
            using var document = JsonDocument.Parse(bytes);
            var text = document.RootElement.GetProperty("erasure").GetRawText();
            return BackupManifest.ChecksumOf(text) == document.RootElement.GetProperty("sha256").GetString()
                ? JsonSerializer.Deserialize<ListedErasure>(text, BackupManifest.Json)
                : null;
        }
        catch (Exception exception)
            when (exception is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            return null;
        }
    }
}
