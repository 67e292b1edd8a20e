using System.Buffers.Binary;
using System.Collections.Immutable;
using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>The rows of a large snapshot go into the database as finished files.</summary>
public sealed class BulkLoadTests : IDisposable
{
    private const int PartRows = 500;

    private static readonly AppliedState Applied = new(new EntryId(1, 5), ConfState.Of([new ReplicaId(1)]));

    private readonly TemporaryDirectory _directory = new();
    private readonly Guid _id = Guid.NewGuid();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(1, 0)]
    [InlineData(10, 3)]
    public async Task Rows_pass_level_0_by_and_are_there_after_a_restart(int parts, int files)
    {
        await using (var store = Open())
        {
            // Still pending when the load begins.
            await store.DeleteAsync(2);
            using var rows = new SnapshotRowWriter(store, 2);
            for (var part = 0; part < parts; part++)
            {
                Assert.True(await rows.TryAddAsync(Part(part), part == parts - 1 ? Applied : null));
            }

            Assert.Equal(Applied.Position, store.GetDurableApplied(2).Position);
            Assert.Equal(Part(0)[1].Value.ToArray(), store.Get(2, Part(0)[1].Key.Span));
        }

        await using var reopened = Open();
        using var view = reopened.OpenView(2);
        Assert.Equal(
            Enumerable
                .Range(0, parts)
                .SelectMany(part => Part(part))
                .Select(row => Convert.ToHexString(row.Value.Span)),
            view.Scan(default, default).Select(row => Convert.ToHexString(row.Value))
        );

        using var other = new SnapshotRowWriter(reopened, 3);
        for (var part = 0; part < parts; part++)
        {
            Assert.True(await other.TryAddAsync(Part(part), part == parts - 1 ? Applied : null));
        }

        Assert.InRange(reopened.Database().ReadNumber("rocksdb.num-files-at-level6"), files, 2 * files);
        Assert.Empty(Unfinished());
    }

    [Fact]
    public async Task An_unfinished_load_is_not_applied_and_leaves_nothing()
    {
        await using (var store = Open())
        {
            using (var rows = new SnapshotRowWriter(store, 2))
            {
                for (var part = 0; part < 6; part++)
                {
                    await rows.TryAddAsync(Part(part), null);
                }

                Assert.Single(Unfinished());
                await Assert.ThrowsAsync<WireFormatException>(async () => await rows.TryAddAsync(Part(0), null));
            }

            Assert.Empty(Unfinished());
        }

        // As a crash leaves it.
        await File.WriteAllTextAsync(Path.Combine(_directory.Path, "incoming-2.tmp"), "half a file");
        await using var reopened = Open();
        Assert.Empty(Unfinished());
        Assert.Equal([2], reopened.Generations);
        Assert.Equal(0, reopened.GetApplied(2).Position.Index);
        await reopened.DeleteAsync(2);
        await reopened.FlushAsync(default);
        Assert.Empty(reopened.Generations);
    }

    private static ImmutableArray<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Part(int number) =>
        [.. Enumerable.Range(number * PartRows, PartRows).Select(Row)];

    private static (ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value) Row(int number)
    {
        var (key, value) = (new byte[sizeof(int)], new byte[number % 100 == 0 ? 0 : 1_000]);
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        value.AsSpan().Fill((byte)number);
        return (key, value);
    }

    private RocksStateStore Open() =>
        RocksStateStore.Open(_directory.Path, _id, new RaftEngineOptions { StateFileBytes = 2 << 20 });

    private string[] Unfinished() => Directory.GetFiles(_directory.Path, "incoming-*");
}
