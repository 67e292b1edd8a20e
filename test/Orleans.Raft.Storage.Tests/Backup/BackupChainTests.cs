using Orleans.Raft.Storage.Backup;
using Xunit;
using static Orleans.Raft.Storage.Tests.Backup.ChainWriter;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>Chains of increments in a directory: how they are merged, listed, found by time, verified and deleted.</summary>
public sealed class BackupChainTests : IDisposable
{
    private readonly ChainWriter _writer = new();

    private RaftBackupDirectory Sink => _writer.Sink;

    public void Dispose() => _writer.Dispose();

    [Fact]
    public async Task Each_restore_point_has_the_last_value_of_each_state_once()
    {
        var links = await WriteChainAsync();
        Assert.Equal(["a=0", "b=0", "c=0"], await _writer.MergeAsync(links[0]));
        Assert.Equal(["a=1", "c=0"], await _writer.MergeAsync(links[1]));
        Assert.Equal(["a=1", "c=0"], await _writer.MergeAsync(links[2]));
        Assert.Equal(["b=3", "c=0", "d=3"], await _writer.MergeAsync(links[3]));
    }

    [Fact]
    public async Task A_listing_shows_the_increments_with_their_full_backup_up_to_a_gap()
    {
        var links = await WriteChainAsync();
        var interrupted = await _writer.WriteAsync(links[3], 4);
        File.Move(
            _writer.PathOf(interrupted, BackupManifest.Complete),
            _writer.PathOf(interrupted, BackupManifest.Incomplete)
        );
        var whole = new RaftBackupChain
        {
            Increments = 3,
            Newest = links[3].Name,
            Until = links[3].Time,
            Bytes = links[1..].Sum(static link => link.Bytes),
        };
        Assert.Equal(whole, Assert.Single(await Sink.ListBackupsAsync()).Chain);
        Assert.Equal(whole, (await Sink.VerifyAsync(links[0].Name)).Chain);

        Directory.Delete(_writer.PathOf(links[2]), recursive: true);
        Assert.Equal(links[1].Name, Assert.Single(await Sink.ListBackupsAsync()).Chain!.Newest);
        await AssertDamagedAsync(links[0], at: links[2]);

        Directory.Delete(_writer.PathOf(links[0]), recursive: true);
        Assert.Contains("is missing", Assert.Single(await Sink.ListBackupsAsync()).Problem, StringComparison.Ordinal);
        await Sink.DeleteBackupAsync(links[0].Name);
        Assert.Empty(await Sink.ListAsync(default));
    }

    [Fact]
    public async Task A_time_gets_the_newest_restore_point_up_to_it_but_not_one_of_an_empty_cluster()
    {
        var links = await WriteChainAsync();
        _writer.Cluster = Guid.NewGuid();
        var empty = await _writer.WriteAsync(null, 10);
        await _writer.WriteAsync(empty, 11);

        Assert.Null(await Sink.FindBackupAtAsync(Start.AddTicks(-1)));
        Assert.Equal(links[0].Name, await FindAsync(links[1].Time.AddTicks(-1)));
        Assert.Equal(links[1].Name, await FindAsync(links[1].Time.ToOffset(TimeSpan.FromHours(-7))));
        Assert.Equal(links[3].Name, await FindAsync(Start.AddDays(1)));

        (_writer.ServiceId, _writer.Cluster) = ("other", Guid.NewGuid());
        var other = await _writer.WriteAsync(null, 20, State("x", "0"));
        Assert.Equal(links[3].Name, await FindAsync(Start.AddDays(1), "shop"));
        Assert.Equal(other.Name, await FindAsync(Start.AddDays(1), "other"));
        Assert.Contains(
            "other, shop",
            (await Assert.ThrowsAsync<RaftException>(() => FindAsync(Start.AddDays(1)))).Message,
            StringComparison.Ordinal
        );

        async Task<string> FindAsync(DateTimeOffset time, string? service = null) =>
            (await Sink.FindBackupAtAsync(time, service))!.Name;
    }

    [Theory]
    [InlineData("0000")]
    [InlineData("ffff")]
    public async Task A_time_gets_the_later_of_two_attempts_that_began_in_one_second(string ending)
    {
        var first = (await WriteChainAsync())[^1];
        var second = await _writer.StoreAsync(
            first with
            {
                Name = first.Name[..^4] + (first.Name.EndsWith(ending, StringComparison.Ordinal) ? "8000" : ending),
                Id = Guid.NewGuid(),
                Time = first.Time.AddMilliseconds(500),
            },
            await File.ReadAllBytesAsync(_writer.PathOf(first, Part))
        );
        Assert.Equal(second.Name, (await Sink.FindBackupAtAsync(second.Time))!.Name);
        Assert.Equal(first.Name, (await Sink.FindBackupAtAsync(first.Time))!.Name);
    }

    [Fact]
    public async Task A_time_does_not_pass_silently_over_a_full_backup_whose_manifest_is_damaged()
    {
        var links = await WriteChainAsync();
        var later = await _writer.WriteAsync(null, 10, State("a", "10"));
        await File.WriteAllTextAsync(_writer.PathOf(later, BackupManifest.Complete), "{");
        var refusal = await Assert.ThrowsAsync<RaftException>(() => Sink.FindBackupAtAsync(Start.AddDays(1)));
        Assert.Contains(later.Name, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(links[3].Name, (await Sink.FindBackupAtAsync(Start.AddMinutes(9)))!.Name);
    }

    [Theory]
    [InlineData(0, "")]
    [InlineData(0, Part)]
    [InlineData(0, BackupManifest.Complete)]
    [InlineData(2, "")]
    [InlineData(2, Part)]
    [InlineData(2, BackupManifest.Complete)]
    [InlineData(3, Part)]
    [InlineData(3, BackupManifest.Complete)]
    public async Task A_time_does_not_fall_back_from_a_restore_point_that_was_completed(int link, string file)
    {
        var older = await _writer.WriteAsync(null, -60, State("a", "older"));
        var links = await WriteChainAsync();
        Array.ForEach(file == "" ? [Part, BackupManifest.Complete] : new[] { file }, one =>
            File.Delete(_writer.PathOf(links[link], one))
        );

        var left = link == 0 ? older : links[link - 1];
        var refusal = await Assert.ThrowsAsync<RaftException>(() => Sink.FindBackupAsync(new()));
        Assert.Contains($"is left is {left.Name},", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(left.Name, (await Sink.FindBackupAsync(new() { AcceptOlder = true }))!.Name);
        Assert.Equal(left.Name, (await Sink.FindBackupAtAsync(left.Time))!.Name);
    }

    [Fact]
    public async Task An_interrupted_increment_shows_that_the_one_before_it_was_completed()
    {
        var links = await WriteChainAsync();
        File.Move(
            _writer.PathOf(links[3], BackupManifest.Complete),
            _writer.PathOf(links[3], BackupManifest.Incomplete)
        );
        Assert.Equal(links[2].Name, (await Sink.FindBackupAsync(new()))!.Name);
        Directory.Delete(_writer.PathOf(links[2]), recursive: true);
        await Assert.ThrowsAsync<RaftException>(() => Sink.FindBackupAsync(new()));
    }

    [Fact]
    public async Task A_spoiled_manifest_is_damage_even_where_the_marker_of_an_incomplete_link_was_kept()
    {
        var links = await WriteChainAsync();
        var path = _writer.PathOf(links[3], BackupManifest.Complete);
        var whole = await File.ReadAllBytesAsync(path);
        File.Copy(path, _writer.PathOf(links[3], BackupManifest.Incomplete));

        await File.WriteAllBytesAsync(path, whole[..(whole.Length / 2)]);
        Assert.Equal(links[2].Name, (await Sink.FindBackupAsync(new()))!.Name);
        whole[whole.Length / 2] ^= 1;
        foreach (var spoiled in (byte[][])[whole, [.. "garbage"u8]])
        {
            await File.WriteAllBytesAsync(path, spoiled);
            await Assert.ThrowsAsync<RaftException>(() => Sink.FindBackupAsync(new()));
        }
    }

    [Fact]
    public async Task An_unreadable_backup_with_a_name_of_its_own_matters_unless_it_was_written_before_the_restore_point()
    {
        var links = await WriteChainAsync();
        await Sink.WriteAsync("by-hand", BackupManifest.Complete, new MemoryStream("{"u8.ToArray()), default);
        var path = Path.Combine($"{Sink}", "by-hand", BackupManifest.Complete);
        File.SetLastWriteTimeUtc(path, Start.AddYears(-1).UtcDateTime);
        Assert.Equal(links[3].Name, (await Sink.FindBackupAsync(new()))!.Name);
        File.SetLastWriteTimeUtc(path, Start.AddHours(1).UtcDateTime);
        await Assert.ThrowsAsync<RaftException>(() => Sink.FindBackupAsync(new()));
    }

    [Fact]
    public async Task A_link_of_another_history_or_in_another_place_is_reported()
    {
        var links = await WriteChainAsync();

        // A cluster that was rolled back writes the same number again.
        var fork = await _writer.WriteAsync(links[1], 2, State("a", "fork"));
        Replace(links[2], fork);
        await AssertDamagedAsync(links[3], at: links[2]);
        await Sink.VerifyAsync(links[1].Name);

        Replace(links[3], links[1]);
        await AssertDamagedAsync(links[3], at: links[3]);

        void Replace(RaftBackup link, RaftBackup by) =>
            Array.ForEach([Part, BackupManifest.Complete], file =>
                File.Copy(_writer.PathOf(by, file), _writer.PathOf(link, file), overwrite: true)
            );
    }

    [Fact]
    public async Task A_verification_reads_the_records_and_not_only_the_checksums()
    {
        var links = await WriteChainAsync();
        await _writer.StoreAsync(links[1], Encode([State("a", "1")], isIncrement: true));
        await AssertDamagedAsync(links[0], at: links[1]);
        await _writer.StoreAsync(links[1], "not records"u8.ToArray());
        await AssertDamagedAsync(links[3], at: links[1]);
    }

    [Fact]
    public async Task A_chain_is_copied_and_deleted_as_a_whole()
    {
        var links = await WriteChainAsync();
        using var copy = new ChainWriter();
        await Sink.CopyAsync(links[0].Name, copy.Sink, null, default, withLater: false);
        Assert.Equal([links[0].Name], await copy.Sink.ListAsync(default));
        await Sink.CopyAsync(links[0].Name, copy.Sink, null, default);
        Assert.Equal(await _writer.MergeAsync(links[3]), await copy.MergeAsync(links[3]));

        await Assert.ThrowsAsync<RaftException>(() => Sink.DeleteBackupAsync(links[1].Name));
        await Sink.DeleteBackupAsync(links[0].Name);
        Assert.Empty(await Sink.ListAsync(default));
    }

    [Fact]
    public async Task The_file_of_an_increment_is_not_taken_for_all_states()
    {
        using var file = new MemoryStream(Encode([State("a", "1")], isIncrement: true));
        var refusal = await Assert.ThrowsAsync<InvalidDataException>(() => new BackupReader(file).CheckAsync(default));
        Assert.Contains("only the changes", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1 << 20)]
    [InlineData(1 << 16)]
    public void The_seen_keys_stay_while_their_table_grows_in_memory_or_in_a_file(int memory)
    {
        using var directory = new TemporaryDirectory();
        using var seen = new SeenRecordKeys(directory.Path, memory);
        RaftStateRecord[] states = [.. Enumerable.Range(0, 24_000).Select(static key => State($"{key}", ""))];
        Assert.All(states[..12_000], state => Assert.True(seen.Add(state)));
        Assert.All(states[..12_000], state => Assert.False(seen.Add(state)));
        Assert.Equal(states[..12_000], states.Where(seen.Contains));
        Assert.Empty(Directory.GetFiles(directory.Path));
    }

    [Fact]
    public void The_seen_keys_count_each_existing_key_once_in_each_family()
    {
        using var directory = new TemporaryDirectory();
        using var seen = new SeenRecordKeys(directory.Path, maxMemoryBytes: 1 << 16);
        var (random, existing, count) = (new Random(1), new HashSet<(int, int)>(), 0);
        for (var step = 0; step < 30_000; step++)
        {
            var (key, family, isDeleted) = (random.Next(4000), random.Next(2), random.Next(3) == 0);
            _ = isDeleted ? existing.Remove((key, family)) : existing.Add((key, family));
            count += seen.Set(isDeleted ? Deletion($"{key}") : State($"{key}", ""), family);
            Assert.Equal(existing.Count, count);
        }
    }

    private async Task<RaftBackup[]> WriteChainAsync()
    {
        var full = await _writer.WriteAsync(null, 0, State("a", "0"), State("b", "0"), State("c", "0"));
        var first = await _writer.WriteAsync(full, 1, State("a", "1"), Deletion("b"), Deletion("never"));
        var second = await _writer.WriteAsync(first, 2);
        return
        [
            full,
            first,
            second,
            await _writer.WriteAsync(second, 3, Deletion("a"), State("b", "3"), State("d", "3")),
        ];
    }

    private async Task AssertDamagedAsync(RaftBackup verified, RaftBackup at) =>
        Assert.Equal(
            at.Name,
            BackupManifest.NameIn(await Assert.ThrowsAsync<InvalidDataException>(() => Sink.VerifyAsync(verified.Name)))
        );
}
