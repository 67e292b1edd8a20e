using System.Security.Cryptography;
using System.Text;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The user's keys, and what they do to a backup (docs/safety/backups.md#backup-encryption).
/// <para>
/// Each part is encrypted by <see cref="CipherFormat"/>. The manifest stays readable, and has the checksums of the
/// encrypted parts, so that backups can be listed, copied and checked for damage without a key. It also has a signature,
/// which only a holder of the key can make. A reader checks the signature, and then compares the parts with the manifest.
/// </para>
/// <para>A user's key is never used directly: HKDF derives one key for each backup's signature, and one for each file.</para>
/// </summary>
internal sealed class BackupKeys
{
    /// <summary>The length of a key.</summary>
    public const int KeyBytes = 32;

    private const int CheckBytes = 8;

    private readonly Dictionary<string, byte[]> _keys = new(StringComparer.OrdinalIgnoreCase);
    private readonly string? _writing;

    /// <summary>Keys for reading.</summary>
    /// <exception cref="ArgumentException">A key or its name is invalid.</exception>
    public BackupKeys(IEnumerable<KeyValuePair<string, string>> keys)
    {
        foreach (var (name, text) in keys)
        {
            _keys[name] = FindMistake(name, text) is { } mistake ? throw new ArgumentException(mistake) : Parse(text)!;
        }
    }

    /// <summary>The keys of a silo, whose options are valid.</summary>
    public BackupKeys(RaftBackupOptions options)
        : this(options.Keys)
    {
        _writing = string.IsNullOrEmpty(options.EncryptWith) ? null : options.EncryptWith;
        IfUnencrypted =
            _writing is null || options.AcceptUnencrypted
                ? null
                : $"set {RaftBackupOptionsValidator.Section}:{nameof(RaftBackupOptions.AcceptUnencrypted)} to true";
    }

    /// <summary>How the user gets a backup read that is not encrypted; null if such backups are accepted.</summary>
    public string? IfUnencrypted { get; init; }

    /// <summary>Whether new backups are encrypted.</summary>
    public bool Encrypts => _writing is not null;

    /// <summary>What is wrong with a key; null if nothing. The text never repeats the key, nor a name that may be one.</summary>
    public static string? FindMistake(string name, string? text)
    {
        if (!IsName(name))
        {
            return "The name of a key has up to 31 ASCII letters, digits, dots, hyphens and underscores, such as 2027. "
                + "It begins and ends with a letter or a digit.";
        }

        if (Parse(text) is null)
        {
            return $"The key '{name}' must be {KeyBytes} random bytes, in Base64 or in hexadecimal. "
                + $"'openssl rand -base64 {KeyBytes}' makes one.";
        }

        return null;
    }

    /// <summary>Whether a text can name a key. It is then too short to be a key that was put in the wrong place.</summary>
    public static bool IsName(string name) => BackupNames.IsValid(name) && name.Length < KeyBytes;

    /// <summary>What the manifest of a new backup says about its key; null if backups are not encrypted.</summary>
    public RaftBackupEncryption? Describe(Guid backup) =>
        _writing is null ? null : new() { Key = _writing, KeyCheck = CheckOf(_keys[_writing], backup) };

    /// <summary>A backup whose parts are written, with its signature if it is encrypted.</summary>
    public RaftBackup Sign(RaftBackup backup) =>
        backup.Encryption is { } encryption
            ? backup with
            {
                Encryption = encryption with { Signature = SignatureOf(backup) },
            }
            : backup;

    /// <summary>Checks that a manifest may be trusted, and that its parts can be decrypted.</summary>
    /// <exception cref="RaftException">The key is missing or wrong, or the backup should be encrypted and is not.</exception>
    /// <exception cref="InvalidDataException">The manifest has been changed.</exception>
    public void RequireAuthentic(RaftBackup backup)
    {
        if (backup.Encryption is null && IfUnencrypted is not null)
        {
            throw new RaftException(
                $"The backup '{backup.Name}' is not encrypted, so no key proves that it is authentic. "
                    + $"If you trust it, {IfUnencrypted}."
            );
        }

        if (
            backup.Encryption is { } encryption
            && !CryptographicOperations.FixedTimeEquals(
                Encoding.UTF8.GetBytes(SignatureOf(backup)),
                Encoding.UTF8.GetBytes(encryption.Signature)
            )
        )
        {
            throw BackupManifest.Damaged(backup.Name, "its manifest does not match its signature, so it was changed");
        }
    }

    /// <summary>The bytes of a part as they are stored. Disposing the result leaves the source open.</summary>
    public Stream? Encrypt(RaftBackup backup, RaftBackupPart part, Stream plain) =>
        backup.Encryption is null ? null : new EncryptingStream(plain, CiphersOf(backup, part));

    /// <summary>The content of a stored part; null if it is not encrypted. Disposing the result leaves the source open.</summary>
    public Stream? Decrypt(RaftBackup backup, RaftBackupPart part, Stream stored) =>
        backup.Encryption is null
            ? null
            : new DecryptingStream(stored, CiphersOf(backup, part), () =>
                BackupManifest.Damaged(backup.Name, $"{part.File} was cut, changed or put in another file's place")
            );

    // Files of secrets often have a byte order mark or a line break.
    private static byte[]? Parse(string? text)
    {
        var trimmed = (text ?? "").TrimStart('\uFEFF').Trim();
        var key = new byte[KeyBytes];
        if (trimmed.Length == 2 * KeyBytes && trimmed.All(char.IsAsciiHexDigit))
        {
            return Convert.FromHexString(trimmed);
        }

        return Convert.TryFromBase64String(trimmed, key, out var length) && length == KeyBytes ? key : null;
    }

    private static byte[] Derive(byte[] key, byte[] salt, Guid backup, string purpose) =>
        HKDF.DeriveKey(
            HashAlgorithmName.SHA256,
            key,
            KeyBytes,
            salt,
            Encoding.UTF8.GetBytes($"Orleans.Raft backup {backup:N} {purpose}")
        );

    private static string CheckOf(byte[] key, Guid backup) =>
        Convert.ToHexStringLower(Derive(key, [], backup, "check"), 0, CheckBytes);

    private Func<byte[], AesGcm> CiphersOf(RaftBackup backup, RaftBackupPart part)
    {
        var key = KeyOf(backup);
        return salt => new AesGcm(Derive(key, salt, backup.Id, $"file {part.File}"), CipherFormat.TagBytes);
    }

    private byte[] KeyOf(RaftBackup backup)
    {
        var name = backup.Encryption!.Key;
        var check = backup.Encryption.KeyCheck;

        // The name is only a label, and the user may have stored the key under another one.
        return _keys.Values.FirstOrDefault(key => CheckOf(key, backup.Id) == check)
            ?? throw new RaftException(
                _keys.ContainsKey(name)
                    ? $"The backup '{backup.Name}' was encrypted with another key than the one that is named '{name}' here. "
                        + "Supply the key that had this name when the backup was taken."
                    : $"The backup '{backup.Name}' is encrypted with the key '{name}', which is not known here. On a silo, "
                        + $"set {RaftBackupOptionsValidator.Section}:{nameof(RaftBackupOptions.Keys)}:{name}."
            );
    }

    // Covers all that a restore relies on. The name and IsScheduled are left out, since a backup may be renamed.
    private string SignatureOf(RaftBackup backup)
    {
        using var bytes = new MemoryStream();
        using var signed = new BinaryWriter(bytes);
        signed.Write(backup.Time.UtcTicks);
        signed.Write(backup.ServiceId);
        signed.Write(backup.Cluster.ToByteArray());
        signed.Write(backup.Silo);
        signed.Write(backup.LeftOut.Count);
        backup.LeftOut.ToList().ForEach(signed.Write);
        signed.Write(backup.Parts.Count);
        foreach (var part in backup.Parts)
        {
            Array.ForEach([part.Name, part.Kind, part.File, part.Sha256], signed.Write);
            Array.ForEach<long>([part.Records, part.LargestRecord, part.Bytes, part.FeatureLevel], signed.Write);
        }

        if (backup.Increment is { } increment)
        {
            Array.ForEach([increment.Base, increment.Previous, $"{increment.PreviousId:N}"], signed.Write);
            Array.ForEach<long>([increment.Number, increment.RecordsBefore, increment.BytesBefore], signed.Write);
        }

        var key = Derive(KeyOf(backup), [], backup.Id, "manifest");
        return Convert.ToHexStringLower(HMACSHA256.HashData(key, bytes.ToArray()));
    }
}
