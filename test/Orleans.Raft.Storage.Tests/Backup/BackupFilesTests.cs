using System.Security.Cryptography;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>Backups in a directory: their manifests, their checksums, and what is deleted.</summary>
public sealed class BackupFilesTests : IDisposable
{
    private static readonly byte[] Content = ChainWriter.Encode(
        [.. Enumerable.Range(0, 7).Select(static key => ChainWriter.State($"{key}", "value"))],
        isIncrement: false
    );

    private readonly TemporaryDirectory _directory = new();
    private readonly RaftBackupDirectory _sink;

    public BackupFilesTests() => _sink = new RaftBackupDirectory(Path.Combine(_directory.Path, "backups"));

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("1-shop.bak")]
    [InlineData("manifest.json")]
    public async Task A_file_that_is_changed_anywhere_cut_off_or_missing_is_refused(string file)
    {
        await WriteAsync("good", BackupManifest.Complete);
        var path = PathOf("good", file);
        var whole = await File.ReadAllBytesAsync(path);
        Assert.Equal(7, (await _sink.VerifyAsync("good")).Parts[0].Records);

        // The manifest's last byte is a line break, which carries nothing.
        for (var at = 0; at < whole.Length - 1; at++)
        {
            var changed = whole.ToArray();
            changed[at] ^= 1;
            foreach (var damaged in new[] { changed, whole[..at] })
            {
                await File.WriteAllBytesAsync(path, damaged);
                await Assert.ThrowsAsync<InvalidDataException>(() => _sink.VerifyAsync("good"));
            }
        }

        File.Delete(path);
        var missing = await Assert.ThrowsAnyAsync<Exception>(() => _sink.VerifyAsync("good"));
        Assert.Contains(file, missing.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("..")]
    [InlineData("../outside")]
    [InlineData("a/b")]
    [InlineData("a\\b")]
    [InlineData("C:a")]
    [InlineData(".hidden")]
    [InlineData("")]
    public async Task A_name_that_could_lead_out_of_the_directory_is_refused(string name)
    {
        await Assert.ThrowsAsync<ArgumentException>(() => _sink.WriteAsync(name, "a", Stream.Null, default));
        await Assert.ThrowsAsync<ArgumentException>(() => _sink.OpenReadAsync("a", name, default));
        await Assert.ThrowsAsync<ArgumentException>(() => _sink.DeleteBackupAsync(name));
        Assert.Empty(Directory.GetFileSystemEntries(_directory.Path));

        var backup = new RaftBackup { Name = "odd", Parts = [new() { File = name }] };
        await BackupManifest.WriteAsync(_sink, backup, BackupManifest.Complete, default);
        await Assert.ThrowsAsync<InvalidDataException>(() => _sink.DeleteBackupAsync("odd"));
    }

    [Fact]
    public async Task A_listing_tells_unusable_backups_and_skips_other_folders()
    {
        await WriteAsync("good", BackupManifest.Complete);
        await WriteAsync("interrupted", BackupManifest.Incomplete);
        await WriteAsync("moved", BackupManifest.Complete);
        Directory.Move(PathOf("moved"), PathOf("keep-this"));
        await WriteAsync("begun", BackupManifest.Incomplete);
        Directory.Move(PathOf("begun"), PathOf("look-at-this"));
        await _sink.WriteAsync("torn", BackupManifest.Complete, new MemoryStream(Content), default);
        await _sink.WriteAsync("photos", "cat.jpg", new MemoryStream(Content), default);

        var listed = await _sink.ListBackupsAsync();

        Assert.Equal(
            [
                ("good", true, true),
                ("interrupted", true, false),
                ("keep-this", false, true),
                ("look-at-this", false, false),
                ("torn", false, false),
            ],
            listed.Select(one => (one.Name, one.IsScheduled, one.Problem is null)).Order()
        );
        await Assert.ThrowsAsync<InvalidDataException>(() => _sink.VerifyAsync("interrupted"));
    }

    [Theory]
    [InlineData(BackupManifest.Complete)]
    [InlineData(BackupManifest.Incomplete)]
    public async Task A_file_that_only_has_the_name_of_a_manifest_is_not_deleted(string file)
    {
        await _sink.WriteAsync("orders", file, new MemoryStream("[17, 18]"u8.ToArray()), default);
        await Assert.ThrowsAsync<InvalidDataException>(() => _sink.DeleteBackupAsync("orders"));
        Assert.True(File.Exists(PathOf("orders", file)));
    }

    [Fact]
    public async Task Deleting_a_backup_leaves_files_that_are_not_its_own()
    {
        await WriteAsync("alone", BackupManifest.Incomplete);
        await WriteAsync("annotated", BackupManifest.Complete);
        await File.WriteAllTextAsync(PathOf("annotated", "notes.txt"), "restored on Monday");

        await _sink.DeleteBackupAsync("alone");
        await _sink.DeleteBackupAsync("annotated");

        Assert.Equal(
            [PathOf("annotated"), PathOf("annotated", "notes.txt")],
            Directory.GetFileSystemEntries(_sink.ToString(), "*", SearchOption.AllDirectories).Order()
        );
    }

    [Fact]
    public async Task An_interrupted_deletion_or_write_leaves_nothing_that_looks_good_or_cannot_be_deleted()
    {
        await WriteAsync("half", BackupManifest.Complete);
        await Assert.ThrowsAsync<IOException>(() => new FaultySink(_sink, isFull: false).DeleteBackupAsync("half"));
        Assert.NotNull(Assert.Single(await _sink.ListBackupsAsync()).Problem);
        await _sink.DeleteBackupAsync("half");

        await WriteAsync("full", BackupManifest.Complete);
        await new FaultySink(_sink, isFull: true).DeleteBackupAsync("full");

        await _sink.WriteAsync("torn", BackupManifest.Incomplete, Stream.Null, default);
        await _sink.DeleteBackupAsync("torn");

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            _sink.WriteAsync("cancelled", "a", new MemoryStream(Content), new CancellationToken(canceled: true))
        );
        Assert.Empty(await _sink.ListAsync(default));
    }

    private string PathOf(params string[] names) => Path.Combine([_sink.ToString(), .. names]);

    private async Task WriteAsync(string name, string manifest)
    {
        var part = new RaftBackupPart
        {
            File = "1-shop.bak",
            Records = 7,
            Bytes = Content.Length,
            Sha256 = Convert.ToHexStringLower(SHA256.HashData(Content)),
        };
        await _sink.WriteAsync(name, part.File, new MemoryStream(Content), default);
        var backup = new RaftBackup
        {
            Name = name,
            IsScheduled = true,
            Parts = [part],
        };
        await BackupManifest.WriteAsync(_sink, backup, manifest, default);
    }

    /// <summary>A sink that either takes no file, or fails to delete a part.</summary>
    private sealed class FaultySink(IRaftBackupSink sink, bool isFull) : IRaftBackupSink
    {
        public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken) =>
            isFull ? throw new IOException("no room") : sink.WriteAsync(backup, file, content, cancellationToken);

        public Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken) =>
            sink.OpenReadAsync(backup, file, cancellationToken);

        public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
            sink.ListAsync(cancellationToken);

        public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
            isFull || file != "1-shop.bak"
                ? sink.DeleteAsync(backup, file, cancellationToken)
                : throw new IOException("no answer");
    }
}
