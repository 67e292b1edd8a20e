using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The file that describes a backup, in JSON: the format's number, a <see cref="RaftBackup"/>, and the SHA-256 checksum
/// of that object's text. It is written last, so a backup with a manifest is complete. Until then a file of the same
/// form names the parts, so that what an interrupted backup has left can be deleted without touching other files.
/// </summary>
internal static class BackupManifest
{
    /// <summary>The manifest of a complete backup.</summary>
    public const string Complete = "manifest.json";

    /// <summary>The manifest of a backup that is being written, or was interrupted.</summary>
    public const string Incomplete = "incomplete.json";

    private const int FirstFormat = 1;

    // A part names a feature level. Releases that would ignore that level reject this format.
    private const int LevelFormat = 2;

    // The parts are not plain records of all states, which earlier releases would take them for.
    private const int LatestFormat = 3;
    private const int MaxBytes = 1 << 20;

    public static JsonSerializerOptions Json { get; } =
        new(JsonSerializerDefaults.Web)
        {
            WriteIndented = true,
            NewLine = "\n",
            RespectNullableAnnotations = true,
            DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        };

    private static ReadOnlySpan<byte> Start => "{\"format\": "u8;

    public static async Task WriteAsync(
        IRaftBackupSink sink,
        RaftBackup backup,
        string file,
        CancellationToken cancellationToken
    )
    {
        var text = JsonSerializer.Serialize(backup with { Chain = null }, Json);
        var format = FirstFormat;
        if (backup.Encryption is not null || backup.Increment is not null)
        {
            format = LatestFormat;
        }
        else if (backup.Parts.Any(static part => part.FeatureLevel > 0))
        {
            format = LevelFormat;
        }

        var whole = $"{{\"format\": {format}, \"sha256\": \"{ChecksumOf(text)}\", \"backup\": {text}}}\n";
        using var content = new MemoryStream(Encoding.UTF8.GetBytes(whole), writable: false);
        await sink.WriteAsync(backup.Name, file, content, cancellationToken);
    }

    /// <summary>Reads a manifest, with the name that the backup had when it was taken; null if there is none.</summary>
    /// <exception cref="InvalidDataException">It is damaged, or of a later release.</exception>
    public static async Task<RaftBackup?> ReadAsync(
        IRaftBackupSink sink,
        string name,
        string file,
        CancellationToken cancellationToken
    )
    {
        if (await ReadBytesAsync(sink, name, file, cancellationToken) is not { } bytes)
        {
            return null;
        }

        try
        {
            return Parse(name, bytes);
        }
        catch (Exception exception)
            when (exception is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw Damaged(name, $"{file} can't be read: {exception.Message.TrimEnd('.')}");
        }
    }

    public static InvalidDataException Damaged(string name, string what) =>
        new(
            IncrementName.Parse(name) is null
                ? $"The backup '{name}' is damaged: {what}. Copy it again, or use another backup."
                : $"The increment '{name}' is damaged: {what}. Copy it again, or choose a time before it."
        )
        {
            Data = { [nameof(RaftBackup)] = name },
        };

    /// <summary>The backup or increment in which damage was found, which may be a predecessor of the one that was read.</summary>
    public static string? NameIn(InvalidDataException damage) => damage.Data[nameof(RaftBackup)] as string;

    /// <summary>Whether a manifest that can't be read is the beginning of one, as a crash leaves it.</summary>
    public static async Task<bool> BreaksOffAsync(
        IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    )
    {
        // After a power cut, the unwritten end of a file may be zeros.
        var text = (await ReadBytesAsync(sink, name, Complete, cancellationToken)).AsSpan().TrimEnd((byte)0);
        return Start.StartsWith(text) || (text.StartsWith(Start) && !text.EndsWith("}}\n"u8));
    }

    /// <summary>Whether a folder's file <see cref="Incomplete"/> does not even begin as a manifest does.</summary>
    public static async Task<bool> HasForeignMarkerAsync(
        IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    )
    {
        var text = (await ReadBytesAsync(sink, name, Incomplete, cancellationToken)).AsSpan().TrimEnd((byte)0);
        return !Start.StartsWith(text) && !text.StartsWith(Start);
    }

    /// <summary>Reads a small file; null if there is none.</summary>
    public static async Task<byte[]?> ReadBytesAsync(
        IRaftBackupSink sink,
        string name,
        string file,
        CancellationToken cancellationToken
    )
    {
        await using var stream = await sink.OpenReadAsync(BackupNames.Require(name), file, cancellationToken);
        if (stream is null)
        {
            return null;
        }

        var bytes = new MemoryStream();
        var buffer = new byte[4096];
        while (bytes.Length <= MaxBytes && await stream.ReadAsync(buffer, cancellationToken) is > 0 and var read)
        {
            bytes.Write(buffer, 0, read);
        }

        return bytes.ToArray();
    }

    private static RaftBackup Parse(string name, byte[] bytes)
    {
        using var document = JsonDocument.Parse(bytes);
        var root = document.RootElement;
        if (root.GetProperty("format").GetInt32() is (< FirstFormat or > LatestFormat) and var format)
        {
            throw new InvalidDataException(
                $"The backup '{name}' has format {format}, and this release reads formats up to {LatestFormat}. Use the "
                    + "release that wrote it."
            )
            {
                Data = { [nameof(RaftBackup)] = name },
            };
        }

        var text = root.GetProperty("backup").GetRawText();
        if (ChecksumOf(text) != root.GetProperty("sha256").GetString())
        {
            throw new JsonException("it does not match its checksum");
        }

        if (
            JsonSerializer.Deserialize<RaftBackup>(text, Json) is { } backup
            && backup.Parts.All(static part => BackupNames.IsValid(part?.File))
            && (backup.Increment is null || BackupNames.IsValid(backup.Increment.Previous))
            && (backup.Encryption is null || BackupKeys.IsName(backup.Encryption.Key))
        )
        {
            return backup;
        }

        throw new JsonException("it has an invalid name of a file, a backup or a key");
    }

    public static string ChecksumOf(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
