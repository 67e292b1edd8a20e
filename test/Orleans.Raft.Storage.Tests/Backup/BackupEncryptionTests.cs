using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Xunit;
using static Orleans.Raft.Storage.Tests.Backup.ChainWriter;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>Encrypted backups: what they hide, and which changes and keys are reported.</summary>
public sealed class BackupEncryptionTests : IDisposable
{
    private const int Header = 8 + CipherFormat.SaltBytes;
    private const int Chunk = CipherFormat.ChunkBytes + CipherFormat.TagBytes;

    private static readonly string Key = Convert.ToBase64String([
        .. Enumerable.Range(0, 32).Select(static one => (byte)one),
    ]);
    private static readonly string OtherKey = new('e', 64);

    private readonly ChainWriter _writer = new();

    public BackupEncryptionTests() => (_writer.Options.Keys["2027"], _writer.Options.EncryptWith) = (Key, "2027");

    public void Dispose() => _writer.Dispose();

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(CipherFormat.ChunkBytes - 1)]
    [InlineData(CipherFormat.ChunkBytes)]
    [InlineData((2 * CipherFormat.ChunkBytes) + 1)]
    public async Task Any_length_is_decrypted_again_and_never_gets_the_same_bytes_twice(int length)
    {
        var (backup, plain) = (await _writer.WriteAsync(null, 0), new byte[length]);
        var stored = await EncryptAsync(backup, plain);
        Assert.Equal(plain, await DecryptAsync(backup, stored));
        Assert.NotEqual(stored[Header..], (await EncryptAsync(backup, plain))[Header..]);
    }

    [Fact]
    public async Task A_file_that_is_cut_changed_reordered_or_moved_fails_without_its_checksum()
    {
        var backup = await _writer.WriteAsync(null, 0);
        var stored = await EncryptAsync(backup, new byte[(2 * CipherFormat.ChunkBytes) + 100]);
        var (head, first, second, last) = (
            stored[..Header],
            stored[Header..(Header + Chunk)],
            stored[(Header + Chunk)..(Header + (2 * Chunk))],
            stored[(Header + (2 * Chunk))..]
        );
        byte[][] damaged =
        [
            [],
            head,
            stored[..^1],
            [.. head, .. first, .. second],
            [.. head, .. first, .. last],
            [.. head, .. second, .. first, .. last],
            [.. stored, 0],
            .. ((int[])[0, 8, Header, Header + Chunk - 1, stored.Length - 1]).Select(at =>
                (byte[])[.. stored[..at], (byte)(stored[at] ^ 1), .. stored[(at + 1)..]]
            ),
        ];
        foreach (var bytes in damaged)
        {
            await Assert.ThrowsAsync<InvalidDataException>(() => DecryptAsync(backup, bytes));
        }

        var renamed = backup with { Parts = [backup.Parts[0] with { File = "2-other.bak" }] };
        await Assert.ThrowsAsync<InvalidDataException>(() => DecryptAsync(renamed, stored));
        await Assert.ThrowsAsync<InvalidDataException>(async () =>
            await DecryptAsync(await _writer.WriteAsync(null, 1), stored)
        );
    }

    [Fact]
    public async Task The_files_show_neither_a_state_nor_the_key_and_are_checked_without_it()
    {
        var backup = await _writer.WriteAsync(null, 0, State("alice", "card number"));
        foreach (var text in Directory.GetFiles(_writer.PathOf(backup)).Select(File.ReadAllText))
        {
            Assert.All(["alice", "card number", Key], secret =>
                Assert.DoesNotContain(secret, text, StringComparison.Ordinal)
            );
        }

        Assert.Equal("2027", (await _writer.Sink.VerifyAsync(backup.Name)).Encryption!.Key);
        await File.AppendAllTextAsync(_writer.PathOf(backup, Part), "x");
        await Assert.ThrowsAsync<InvalidDataException>(() => _writer.Sink.VerifyAsync(backup.Name));
    }

    [Fact]
    public async Task A_manifest_that_is_changed_together_with_its_checksum_is_reported()
    {
        var full = await _writer.WriteAsync(null, 0, State("a", "0"));
        var first = await _writer.WriteAsync(full, 1, State("a", "1"));
        var second = await _writer.WriteAsync(first, 2, State("b", "2"));
        var content = await File.ReadAllBytesAsync(_writer.PathOf(second, Part));
        RaftBackup[] changed =
        [
            second with
            {
                Time = Start,
            },
            second with
            {
                ServiceId = "other",
            },
            second with
            {
                Parts = [second.Parts[0] with { Records = 0 }],
            },
            second with
            {
                Increment = second.Increment! with { PreviousId = full.Id, Previous = full.Name },
            },
        ];
        foreach (var backup in changed)
        {
            await _writer.StoreAsync(backup, content);
            var damage = await Assert.ThrowsAsync<InvalidDataException>(() => _writer.MergeAsync(backup));
            Assert.Contains("signature", damage.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_backup_that_is_not_encrypted_cannot_take_the_place_of_one_that_is()
    {
        var full = await _writer.WriteAsync(null, 0, State("a", "0"));
        var increment = await _writer.WriteAsync(full, 1, State("b", "1"));
        await _writer.StoreAsync(full with { Encryption = null }, Encode([State("a", "forged")], isIncrement: false));

        var refusal = await Assert.ThrowsAsync<RaftException>(() => _writer.MergeAsync(full));
        Assert.Contains(nameof(RaftBackupOptions.AcceptUnencrypted), refusal.Message, StringComparison.Ordinal);
        _writer.Options.AcceptUnencrypted = true;
        Assert.Equal(["a=forged"], await _writer.MergeAsync(full));
        await Assert.ThrowsAsync<InvalidDataException>(() => _writer.MergeAsync(increment));

        Directory.Delete(_writer.PathOf(increment), recursive: true);
        await Assert.ThrowsAsync<RaftException>(() =>
            _writer.Sink.VerifyWithKeysAsync(full.Name, _writer.Options.Keys)
        );
    }

    [Fact]
    public async Task After_a_rotation_a_chain_needs_both_keys_and_a_wrong_one_is_no_damage()
    {
        var full = await _writer.WriteAsync(null, 0, State("a", "0"));
        (_writer.Options.Keys["2028"], _writer.Options.EncryptWith) = (OtherKey, "2028");
        var increment = await _writer.WriteAsync(full, 1, State("b", "1"));
        Assert.Equal(["a=0", "b=1"], await _writer.MergeAsync(increment));

        await VerifyAsync(new() { ["renamed"] = $"\uFEFF{Key}\r\n", ["2028"] = OtherKey.ToUpperInvariant() });
        await AssertRefusedAsync(new() { ["2028"] = OtherKey }, "the key '2027', which is not known");
        await AssertRefusedAsync(new() { ["2027"] = OtherKey }, "another key than the one that is named '2027'");

        Task VerifyAsync(Dictionary<string, string> keys) => _writer.Sink.VerifyWithKeysAsync(increment.Name, keys);

        async Task AssertRefusedAsync(Dictionary<string, string> keys, string reason) =>
            Assert.Contains(
                reason,
                (await Assert.ThrowsAsync<RaftException>(() => VerifyAsync(keys))).Message,
                StringComparison.Ordinal
            );
    }

    [Theory]
    [InlineData("2027", "my-secret-passphrase", "2027", "must be 32 random bytes")]
    [InlineData("KEY", "KEY", null, "The name of a key")]
    [InlineData("2027", "KEY", "2028", "there is no such key")]
    [InlineData("2027", "KEY", "KEY", "must be the name of a key")]
    public void A_mistake_in_the_keys_is_named_without_a_key(string name, string key, string? used, string expected)
    {
        var options = new RaftBackupOptions { EncryptWith = used == "KEY" ? OtherKey : used };
        options.Keys[name == "KEY" ? OtherKey : name] = key = key == "KEY" ? OtherKey : key;
        var mistake = RaftBackupOptionsValidator.FindMistake(options, hasSink: false, "/data");
        Assert.Contains(expected, mistake, StringComparison.Ordinal);
        Assert.DoesNotContain(key, mistake, StringComparison.Ordinal);
    }

    private static async Task<byte[]> ReadAsync(Stream stream)
    {
        await using (stream)
        {
            using var bytes = new MemoryStream();
            await stream.CopyToAsync(bytes);
            return bytes.ToArray();
        }
    }

    private Task<byte[]> EncryptAsync(RaftBackup backup, byte[] plain) =>
        ReadAsync(new BackupKeys(_writer.Options).Encrypt(backup, backup.Parts[0], new MemoryStream(plain))!);

    private Task<byte[]> DecryptAsync(RaftBackup backup, byte[] stored) =>
        ReadAsync(new BackupKeys(_writer.Options).Decrypt(backup, backup.Parts[0], new MemoryStream(stored))!);
}
