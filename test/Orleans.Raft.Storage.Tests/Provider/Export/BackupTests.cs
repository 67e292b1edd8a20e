using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>All states of a provider into a stream and back: whole, cut off, damaged.</summary>
public sealed class BackupTests
{
    private const int Seed = 20_26;

    private static readonly GrainId[] Grains =
    [
        .. new[] { "note", "office/note", "office", "pair`1[[System.Int32]]" }.SelectMany(type =>
            new[] { "7", "note/7", "/", " 7", "a\0b", "a\nb", "日本", new string('k', 5000) }.Select(key =>
                GrainId.Create(type, key)
            )
        ),
    ];

    private readonly FakeRaftGroups _groups = new();

    [Fact]
    public async Task Every_state_comes_back_under_its_grain()
    {
        var (backup, done) = await BackUpAsync();
        Assert.Equal((_groups.Count, (long)Grains.Length), (done.GroupsDone, done.States));
        await using var to = new FakeRaftGroups { Count = 5 }.Services();
        var result = await RestoreAsync(to, new MemoryStream(backup));
        Assert.Equal(new RaftImportProgress(Grains.Length, Grains.Length, 0, 0), result);
        Assert.Equal(Grains.Select(TextOf), await TextsAsync(to));

        // A restore that was cut off is run again.
        Assert.Equal(Grains.Length, (await RestoreAsync(to, new MemoryStream(backup))).Kept);
    }

    [Fact]
    public async Task A_state_with_an_empty_name_comes_back()
    {
        await using var from = _groups.Services();
        await from.GetRequiredKeyedService<IGrainStorage>("raft")
            .WriteStateAsync("", Grains[0], new GrainState<Cart>(new Cart("nameless")));
        using var backup = new MemoryStream();
        await Catalog(from).BackupAsync(backup, null, CancellationToken.None);

        await using var to = new FakeRaftGroups().Services();
        Assert.Equal(1, (await RestoreAsync(to, new MemoryStream(backup.ToArray()))).Written);
        var state = new GrainState<Cart>();
        await to.GetRequiredKeyedService<IGrainStorage>("raft").ReadStateAsync("", Grains[0], state);
        Assert.Equal("nameless", state.State!.Text);
    }

    [Fact]
    public async Task A_backup_that_was_cut_off_anywhere_goes_on_and_is_whole()
    {
        var (backup, done) = await BackUpAsync();
        await using var services = _groups.Services();
        var random = new Random(Seed);
        for (var round = 0; round < 50; round++)
        {
            var length = random.Next(80, backup.Length - 1);
            using var rest = new MemoryStream();
            rest.Write(backup.AsSpan(0, length));
            rest.Position = 0;
            Assert.Equal(done, await Catalog(services).BackupAsync(rest, null, CancellationToken.None));
            Assert.True(rest.ToArray().AsSpan().SequenceEqual(backup), $"cut off after {length} bytes");
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_that_was_cut_off_in_its_header_begins_anew(bool isAtEnd)
    {
        var (backup, done) = await BackUpAsync();
        await using var services = _groups.Services();
        for (var length = 1; length < 80; length++)
        {
            using var rest = new MemoryStream();
            rest.Write(backup.AsSpan(0, length));
            rest.Position = isAtEnd ? length : 0;
            Assert.Equal(done, await Catalog(services).BackupAsync(rest, null, CancellationToken.None));
            Assert.Equal(backup.Length, rest.Length);
            rest.Position = 0;
            await new BackupReader(rest).CheckAsync(CancellationToken.None);
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_backup_that_is_repeated_with_the_same_stream_goes_on(int earlierBackups)
    {
        var (_, done) = await BackUpAsync();
        await using var services = _groups.Services();
        using var stream = new MemoryStream();
        for (var i = 0; i < earlierBackups; i++)
        {
            await Catalog(services).BackupAsync(stream, null, CancellationToken.None);
        }

        var start = stream.Position;
        await Assert.ThrowsAsync<RaftException>(() =>
            Catalog(services).BackupAsync(stream, new FailsHalfway(), CancellationToken.None)
        );
        Assert.Equal(done, await Catalog(services).BackupAsync(stream, null, CancellationToken.None));

        stream.Position = start;
        await using var to = new FakeRaftGroups().Services();
        Assert.Equal(Grains.Length, (await RestoreAsync(to, stream)).Written);
        Assert.Equal(stream.Length, stream.Position);
    }

    [Fact]
    public async Task A_backup_behind_other_content_leaves_that_alone()
    {
        await BackUpAsync();
        await using var services = _groups.Services();
        var letters = "last month's letters"u8.ToArray();
        using var stream = new MemoryStream();
        stream.Write(letters);
        await Catalog(services).BackupAsync(stream, null, CancellationToken.None);

        Assert.Equal(letters, stream.ToArray()[..letters.Length]);
        stream.Position = letters.Length;
        Assert.Equal(Grains.Length, (await RestoreAsync(services, stream)).Read);
    }

    [Fact]
    public async Task A_backup_behind_other_content_goes_on_when_it_is_repeated_with_the_same_stream()
    {
        var (backup, done) = await BackUpAsync();
        await using var services = _groups.Services();
        var letters = "last month's letters"u8.ToArray();
        using var stream = new MemoryStream();
        stream.Write(letters);
        await Assert.ThrowsAsync<RaftException>(() =>
            Catalog(services).BackupAsync(stream, new FailsHalfway(), CancellationToken.None)
        );
        Assert.Equal(done, await Catalog(services).BackupAsync(stream, null, CancellationToken.None));

        stream.Position = letters.Length;
        Assert.Equal(Grains.Length, (await RestoreAsync(services, stream)).Read);
        Assert.Equal(letters, stream.ToArray()[..^backup.Length]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_that_is_repeated_with_a_stream_that_cannot_be_read_back_is_refused(bool canSeek)
    {
        await BackUpAsync();
        await using var services = _groups.Services();
        using var stream = new WriteOnly(canSeek);

        // Whole backups may follow each other.
        await Catalog(services).BackupAsync(stream, null, CancellationToken.None);
        await Assert.ThrowsAsync<RaftException>(() =>
            Catalog(services).BackupAsync(stream, new FailsHalfway(), CancellationToken.None)
        );

        var cutOff = stream.ToArray();
        await Assert.ThrowsAsync<InvalidDataException>(() =>
            Catalog(services).BackupAsync(stream, null, CancellationToken.None)
        );
        Assert.Equal(cutOff, stream.ToArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_finished_backup_is_not_taken_for_the_rest_of_a_block_with_a_damaged_length(bool isAtEnd)
    {
        var (backup, _) = await BackUpAsync();
        await using var services = _groups.Services();
        var secondBlock = BackupFormat.Magic.Length + BackupFormat.PrefixSize + backup[9] + sizeof(ulong);
        byte[] content = [.. backup, .. backup];

        // 16 MiB more, which reaches beyond the end of both.
        content[secondBlock + BackupFormat.PrefixSize - 1] ^= 1;
        using var stream = new MemoryStream();
        stream.Write(content);
        stream.Position = isAtEnd ? stream.Length : 0;

        var error = await Record.ExceptionAsync(() =>
            Catalog(services).BackupAsync(stream, null, CancellationToken.None)
        );
        Assert.True(stream.ToArray().AsSpan().StartsWith(content), $"{stream.Length} bytes left of {content.Length}");
        Assert.Equal(isAtEnd ? null : typeof(InvalidDataException), error?.GetType());
    }

    [Fact]
    public async Task Of_a_damaged_backup_nothing_is_written_and_the_message_says_where()
    {
        var (backup, _) = await BackUpAsync();
        var into = new FakeRaftGroups();
        await using var to = into.Services();
        var random = new Random(Seed);
        for (var round = 0; round < 50; round++)
        {
            var damaged = (byte[])backup.Clone();
            damaged[random.Next(damaged.Length)] ^= (byte)(1 << random.Next(8));
            await RefusesAsync(to, damaged, "at byte");
            await RefusesAsync(to, backup[..random.Next(backup.Length)], "at byte");
        }

        await RefusesAsync(to, "key\tvalue\n"u8.ToArray(), "no backup");
        Assert.Equal(0, into.Applied);
    }

    [Fact]
    public async Task A_stream_that_cannot_go_back_is_checked_while_it_is_read()
    {
        var (backup, _) = await BackUpAsync();
        await using var to = new FakeRaftGroups().Services();
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(to, new OneWay(backup[..^20])));
        Assert.Contains("cut off", error.Message, StringComparison.Ordinal);
        Assert.Equal(Grains.Length, (await RestoreAsync(to, new OneWay(backup))).Read);
        Assert.Equal(Grains.Select(TextOf), await TextsAsync(to));
    }

    [Fact]
    public async Task A_state_that_waits_for_its_group_is_written_although_the_stream_is_cut_off_behind_it()
    {
        await using var from = _groups.Services();
        await from.GetRequiredKeyedService<IGrainStorage>("raft")
            .WriteStateAsync("s", Grains[0], new GrainState<Cart>(new Cart("last")));
        using var backup = new MemoryStream();
        await Catalog(from).BackupAsync(backup, null, CancellationToken.None);
        var into = new FakeRaftGroups { BeforeRequest = static async _ => await Task.Yield() };
        await using var to = into.Services();

        await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(to, new OneWay(backup.ToArray()[..^1])));
        Assert.Equal(1, into.Applied);
    }

    [Fact]
    public async Task What_is_no_beginning_of_this_backup_is_refused_and_left_alone()
    {
        var (backup, _) = await BackUpAsync();
        await using var services = _groups.Services();
        await using var others = new FakeRaftGroups { Count = 5 }.Services();
        foreach (
            var (content, catalog) in new[]
            {
                (backup, Catalog(services)),
                (backup[..^20], Catalog(others)),
                ("RAFT!"u8.ToArray(), Catalog(services)),
                // The header's length is damaged, and reaches beyond the end of the backup.
                ([.. backup[..11], 0x7f, .. backup[12..]], Catalog(services)),
                ("last month's letters, and some more of them"u8.ToArray(), Catalog(services)),
            }
        )
        {
            using var stream = new MemoryStream();
            stream.Write(content);
            stream.Position = 0;
            await Assert.ThrowsAsync<InvalidDataException>(() =>
                catalog.BackupAsync(stream, null, CancellationToken.None)
            );
            Assert.Equal(content, stream.ToArray());
        }
    }

    private static string TextOf(GrainId grain) => $"of {grain.Type} and {grain.Key}";

    private static IRaftStorageCatalog Catalog(IServiceProvider services) =>
        services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");

    private static Task<RaftImportProgress> RestoreAsync(IServiceProvider services, Stream backup) =>
        Catalog(services).RestoreAsync(backup, RaftImportMode.RestoreCleared, null, CancellationToken.None);

    private static async Task RefusesAsync(IServiceProvider services, byte[] backup, string expected)
    {
        var error = await Assert.ThrowsAsync<InvalidDataException>(() =>
            RestoreAsync(services, new MemoryStream(backup))
        );
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    private static async Task<string?[]> TextsAsync(IServiceProvider services)
    {
        var texts = new List<string?>();
        foreach (var grain in Grains)
        {
            var state = new GrainState<Cart>();
            await services.GetRequiredKeyedService<IGrainStorage>("raft").ReadStateAsync("s", grain, state);
            texts.Add(state.RecordExists ? state.State!.Text : null);
        }

        return [.. texts];
    }

    private async Task<(byte[] Backup, RaftExportProgress Done)> BackUpAsync()
    {
        await using var services = _groups.Services();
        foreach (var grain in Grains)
        {
            await services
                .GetRequiredKeyedService<IGrainStorage>("raft")
                .WriteStateAsync("s", grain, new GrainState<Cart>(new Cart(TextOf(grain))));
        }

        using var backup = new MemoryStream();
        var done = await Catalog(services).BackupAsync(backup, null, CancellationToken.None);
        return (backup.ToArray(), done);
    }

    private sealed class OneWay(byte[] content) : MemoryStream(content)
    {
        public override bool CanSeek => false;
    }

    private sealed class WriteOnly(bool canSeek) : MemoryStream
    {
        public override bool CanRead => false;

        public override bool CanSeek => canSeek;
    }

    private sealed class FailsHalfway : IProgress<RaftExportProgress>
    {
        public void Report(RaftExportProgress value)
        {
            if (value.GroupsDone == 8)
            {
                throw new RaftException("The next group could not answer.");
            }
        }
    }
}
