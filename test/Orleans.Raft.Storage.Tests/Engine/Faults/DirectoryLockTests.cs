using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.Tests.Kills;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>A data directory has one process at a time, and who can't have it is told why.</summary>
[Trait("Suite", "Slow")]
public sealed class DirectoryLockTests : IDisposable
{
    private const int NotSupported = 95;
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_second_process_is_kept_out_also_where_the_runtime_takes_no_locks()
    {
        using var writer = WriterProcess.Start(
            _directory.Path,
            seed: 1,
            new("DOTNET_SYSTEM_IO_DISABLEFILELOCKING", "1")
        );
        try
        {
            await writer.StandardInput.WriteLineAsync();
            await writer.StandardInput.FlushAsync();
            Assert.Equal("open", await writer.StandardOutput.ReadLineAsync());
            _ = writer.StandardOutput.ReadToEndAsync();
            var refusal = await Assert.ThrowsAsync<IOException>(() => OpenAsync(_directory.Path));
            Assert.Contains("in use by another silo or process", refusal.Message);
        }
        finally
        {
            writer.Kill();
            await writer.WaitForExitAsync();
        }

        await (await OpenAsync(_directory.Path)).DisposeAsync();
    }

    [SkippableFact]
    public void A_file_system_without_locks_is_refused_unless_that_is_accepted()
    {
        Requires.That(OperatingSystem.IsLinux(), "Linux, whose error codes it names");
        var refusal = Assert.Throws<IOException>(() =>
            PhysicalFileSystem.CheckLock("/data/lock", NotSupported, isOptional: false)
        );
        Assert.Contains("has no locks", refusal.Message);
        Assert.Contains("RaftEngineOptions.AcceptMissingLocks", refusal.Message);
        PhysicalFileSystem.CheckLock("/data/lock", NotSupported, isOptional: true);
    }

    [Fact]
    public void A_lock_that_another_one_has_is_refused_whatever_is_accepted()
    {
        var path = Path.Combine(_directory.Path, "lock");
        using var held = PhysicalFileSystem.Instance.Lock(path, isOptional: true);
        var refusal = Assert.Throws<IOException>(() => PhysicalFileSystem.Instance.Lock(path, isOptional: true));
        Assert.Contains("in use", refusal.Message);
    }

    [SkippableFact]
    public async Task A_read_only_volume_is_called_that()
    {
        using var disk = new SmallDisk(20_000);
        await (await OpenAsync(disk.Directory)).DisposeAsync();
        disk.MakeReadOnly();
        await AssertRefusedAsync(disk.Directory, "is read-only");
        await AssertRefusedAsync(Path.Combine(disk.Directory, "new"), "is read-only");
    }

    [SkippableFact]
    public async Task A_volume_without_room_for_a_file_is_called_that()
    {
        using var disk = new SmallDisk(1000, files: 4);
        Directory.CreateDirectory(Path.Combine(disk.Directory, "log"));
        disk.Fill();
        await AssertRefusedAsync(disk.Directory, "has no room");
        await AssertRefusedAsync(Path.Combine(disk.Directory, "new"), "has no room");
    }

    [Fact]
    public async Task A_directory_that_may_not_be_written_names_the_option()
    {
        // The system denies writing to a directory as it does to another user's file.
        Directory.CreateDirectory(Path.Combine(_directory.Path, "lock"));
        await AssertRefusedAsync(_directory.Path, "may not write");
    }

    [Fact]
    public async Task A_path_that_is_no_directory_names_the_option()
    {
        var file = Path.Combine(_directory.Path, "file");
        await File.WriteAllTextAsync(file, "");
        await AssertRefusedAsync(Path.Combine(file, "data"), $"{file}: the data directory can't be used");
    }

    private static async Task AssertRefusedAsync(string directory, string why)
    {
        var refusal = await Assert.ThrowsAsync<IOException>(() => OpenAsync(directory));
        Assert.Contains(why, refusal.Message);
        Assert.Contains("RaftOptions.DataDirectory", refusal.Message);
        Assert.DoesNotContain("in use", refusal.Message);
    }

    private static Task<ILogStore> OpenAsync(string directory) =>
        new StorageEngine(new RaftEngineOptions { SegmentBytes = 256 << 10 })
            .OpenAsync(WriterProcess.Settings(directory), default)
            .AsTask();
}
