using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup.Sinks;

/// <summary>What backups expect of every sink.</summary>
[Trait("Suite", "Slow")]
public abstract class SinkContract
{
    protected const string Name = "nightly";
    protected const string File = "1-shop.bak";

    /// <summary>The size of the first parts of an upload to an object store.</summary>
    protected const int Part = 8 << 20;

    private static readonly byte[] Noise = MakeNoise();

    [SkippableTheory]
    [InlineData(0)]
    [InlineData(700)]
    [InlineData(Part)]
    [InlineData(2 * Part + 1)]
    public async Task A_file_is_read_as_it_was_written_and_is_gone_after_its_deletion(int length)
    {
        var sink = await OpenAsync();
        await WriteAsync(sink, length);
        await AssertHasAsync(sink, length);
        Assert.Equal([Name], await sink.ListAsync(default));

        await sink.DeleteAsync(Name, File, default);
        await sink.DeleteAsync(Name, File, default);
        await AssertIsEmptyAsync(sink);
    }

    [SkippableFact]
    public async Task A_deletion_spares_files_and_backups_whose_names_only_begin_alike()
    {
        var sink = await OpenAsync();
        (string Backup, string File)[] others = [(Name, $"{File}2"), ($"{Name}2", File), ($"{Name}2", "manifest.json")];
        await Task.WhenAll(others.Append((Name, File)).Select(one => WriteAsync(sink, 9, one.Item1, one.Item2)));
        await sink.DeleteAsync(Name, File, default);

        Assert.Null(await sink.OpenReadAsync(Name, File, default));
        Assert.Equal([Name, $"{Name}2"], (await sink.ListAsync(default)).Order());
        await Assert.AllAsync(others, async one => Assert.True(await sink.HasAsync(one.Backup, one.File, default)));
    }

    [SkippableFact]
    public async Task A_listing_of_files_has_the_lengths_of_those_whose_backups_begin_alike()
    {
        var sink = await OpenAsync();
        await Task.WhenAll(WriteAsync(sink, 9), WriteAsync(sink, 70, $"{Name}.2"), WriteAsync(sink, 1, "other"));
        var files = (await sink.ListFilesAsync(Name, default))!.OrderBy(static file => file.Bytes).ToArray();
        Assert.Equal(
            [(Name, File, 9L), ($"{Name}.2", File, 70L)],
            files.Select(static file => (file.Backup, file.Name, file.Bytes))
        );
        Assert.All(files, static file =>
            Assert.InRange(
                file.Written!.Value,
                DateTimeOffset.UtcNow.AddMinutes(-10),
                DateTimeOffset.UtcNow.AddMinutes(1)
            )
        );
    }

    [SkippableFact]
    public async Task A_time_gets_the_newest_restore_point_or_fails() => await AssertNoFallbackAsync(await OpenAsync());

    [SkippableTheory]
    [InlineData(700)]
    [InlineData(Part + 1)]
    public async Task A_file_is_never_overwritten(int length)
    {
        var sink = await OpenAsync();
        await WriteAsync(sink, 100);
        var refusal = await Assert.ThrowsAsync<IOException>(() => WriteAsync(sink, length));
        Assert.Contains("exists", refusal.Message, StringComparison.Ordinal);
        await AssertHasAsync(sink, 100);
    }

    [SkippableTheory]
    [InlineData(700, false)]
    [InlineData(2 * Part + 1, false)]
    [InlineData(2 * Part + 1, true)]
    public async Task A_write_that_fails_or_is_cancelled_leaves_nothing_and_can_be_repeated(
        int length,
        bool isCancelled
    )
    {
        var sink = await OpenAsync();
        using var stop = new CancellationTokenSource();
        var content = new Source(length, async () =>
        {
            await (isCancelled ? stop.CancelAsync() : Task.CompletedTask);
            stop.Token.ThrowIfCancellationRequested();
            throw new InvalidDataException();
        });
        var failure = await Record.ExceptionAsync(() => sink.WriteAsync(Name, File, content, stop.Token));
        Assert.True(
            isCancelled ? failure is OperationCanceledException : failure is InvalidDataException,
            $"{failure}"
        );
        await AssertIsEmptyAsync(sink);

        await WriteAsync(sink, 100);
        await AssertHasAsync(sink, 100);
    }

    [SkippableFact]
    public async Task A_file_can_be_read_from_any_position()
    {
        var sink = await OpenAsync();
        await WriteAsync(sink, 300_000);
        await using var stream = (await sink.OpenReadAsync(Name, File, default))!;
        Assert.Equal(300_000, stream.Length);
        foreach (var position in (int[])[200_000, 0, 299_990, 300_000, 400_000])
        {
            var bytes = new byte[100];
            stream.Position = position;
            var count = await stream.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false);
            Assert.Equal(Noise.AsSpan(position, Math.Clamp(300_000 - position, 0, 100)), bytes.AsSpan(0, count));
        }
    }

    [SkippableTheory]
    [InlineData("..", File)]
    [InlineData(Name, "../other/manifest.json")]
    public async Task A_name_that_leads_elsewhere_is_rejected(string backup, string file)
    {
        var sink = await OpenAsync();
        await Assert.ThrowsAsync<ArgumentException>(() => WriteAsync(sink, 1, backup, file));
        await Assert.ThrowsAsync<ArgumentException>(() => sink.OpenReadAsync(backup, file, default));
        await Assert.ThrowsAsync<ArgumentException>(() => sink.DeleteAsync(backup, file, default));
    }

    /// <summary>A sink without files.</summary>
    protected abstract Task<IRaftBackupSink> OpenAsync();

    protected virtual async Task AssertIsEmptyAsync(IRaftBackupSink sink)
    {
        Assert.Null(await sink.OpenReadAsync(Name, File, default));
        Assert.Empty(await sink.ListAsync(default));
    }

    protected static Task WriteAsync(IRaftBackupSink sink, int length, string backup = Name, string file = File) =>
        sink.WriteAsync(backup, file, new Source(length), default);

    protected static async Task AssertHasAsync(IRaftBackupSink sink, int length)
    {
        await using var stream = await sink.OpenReadAsync(Name, File, default);
        using var read = new MemoryStream(length);
        await Assert.IsAssignableFrom<Stream>(stream).CopyToAsync(read);
        Assert.Equal(length, read.Length);
        Assert.True(Noise.AsSpan(0, length).SequenceEqual(read.GetBuffer().AsSpan(0, length)), "The bytes differ.");
    }

    /// <summary>Stores a chain, lets many increments fail, and then loses one from the middle.</summary>
    protected static async Task AssertNoFallbackAsync(IRaftBackupSink sink)
    {
        using var writer = new ChainWriter();
        List<RaftBackup> links = [await writer.WriteAsync(null, 0, ChainWriter.State("a", "0"))];
        while (links.Count < 4)
        {
            links.Add(await writer.WriteAsync(links[^1], links.Count));
        }

        await writer.Sink.CopyAsync(links[0].Name, sink, progress: null, default);
        foreach (var minute in Enumerable.Range(4, 17))
        {
            var failed = IncrementName.New(links[0].Name, 4, ChainWriter.Start.AddMinutes(minute));
            await WriteAsync(sink, 1, failed, BackupManifest.Incomplete);
            await sink.DeleteAsync(failed, BackupManifest.Incomplete, default);
        }

        Assert.Equal(links[3].Name, (await sink.FindBackupAsync(new()))!.Name);
        Assert.Equal(3, Assert.Single(await sink.ListBackupsAsync()).Chain!.Increments);
        await sink.DeleteIncompleteAsync(links[2], default);
        await Assert.ThrowsAsync<RaftException>(() => sink.FindBackupAsync(new()));
        Assert.Equal(links[1].Name, (await sink.FindBackupAsync(new() { AcceptOlder = true }))!.Name);
    }

    private static byte[] MakeNoise()
    {
        var bytes = new byte[2 * Part + 1];
        new Random(1).NextBytes(bytes);
        return bytes;
    }

    /// <summary>Content as a backup has it: of unknown length, and in small pieces.</summary>
    /// <param name="length">The number of bytes.</param>
    /// <param name="atEnd">Runs when the bytes have been read, before the reader learns that there are no more.</param>
    private protected sealed class Source(int length, Func<Task>? atEnd = null) : ForwardStream
    {
        private int _read;

        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            var count = Math.Min(Math.Min(buffer.Length, 100_003), length - _read);
            await (count == 0 && atEnd is not null ? atEnd() : Task.CompletedTask);
            Noise.AsMemory(_read, count).CopyTo(buffer);
            _read += count;
            return count;
        }
    }
}

[Trait("Suite", "Slow")]
public sealed class DirectorySinkTests : SinkContract, IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    protected override Task<IRaftBackupSink> OpenAsync() =>
        Task.FromResult<IRaftBackupSink>(new RaftBackupDirectory(Path.Combine(_directory.Path, "backups")));
}
