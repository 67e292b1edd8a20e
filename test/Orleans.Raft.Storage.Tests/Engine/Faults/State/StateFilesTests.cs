using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>What the state store keeps on the disk beside its rows.</summary>
public sealed class StateFilesTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task What_the_database_tells_of_its_work_does_not_grow_for_as_long_as_a_silo_runs()
    {
        await using var store = RocksStateStore.Open(_directory.Path, Guid.NewGuid(), new RaftEngineOptions());
        var before = Directory.GetFiles(_directory.Path, "LOG*").Sum(Length);

        // Without rows a flush writes nothing but what it tells.
        for (var i = 0; i < 1000; i++)
        {
            store.Database().Flush();
        }

        Assert.Equal(before, Directory.GetFiles(_directory.Path, "LOG*").Sum(Length));
    }

    [Fact]
    public async Task The_list_of_files_that_an_opening_reads_does_not_grow_for_as_long_as_a_silo_runs()
    {
        await using var store = RocksStateStore.Open(_directory.Path, Guid.NewGuid(), new RaftEngineOptions());
        var current = Path.Combine(_directory.Path, "CURRENT");
        var first = File.ReadAllText(current);
        for (var files = 0; File.ReadAllText(current) == first; files++)
        {
            Assert.True(files < 40, "8 MB are in the list.");

            // It says with which key each file ends.
            var batch = new StateBatch(store, 1);
            batch.Put(new byte[200_000], [1]);
            await store.WriteAsync(batch);
            await store.FlushAsync(default);
        }
    }

    private static long Length(string path) => new FileInfo(path).Length;
}
