using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Records;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>The order in which a restore writes states.</summary>
public sealed class RecordSorterTests(ITestOutputHelper output) : IDisposable
{
    private const int RunBytes = 200 << 10;
    private const int Seed = 98;

    private static readonly RestoreOrder Order = new("test", static record =>
        record.Payload.Length > 1000 ? null : (ushort)(100 * (record.Payload.Length % 7))
    );

    private readonly TemporaryDirectory _directory = new();
    private FileStream? _file;

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(0, false)]
    [InlineData(40, false)]
    [InlineData(3000, true)]
    public async Task Records_come_by_rank_and_key_and_those_without_a_rank_last(int count, bool needsFile)
    {
        var records = RecordsOf(count);
        await using var sorter = await FillAsync(records);
        var expected = records
            .Where(static one => Order.RankOf(one) is not null)
            .OrderBy(Order.RankOf)
            .ThenBy(static one => RecordKey.Create(one.GrainId, one.StateName), KeyComparer.Instance)
            .Concat(records.Where(static one => Order.RankOf(one) is null));

        Assert.Equal(expected.Select(Describe), (await sorter.ReadAsync()).Select(Describe));
        Assert.Equal(needsFile, _file is not null);
        Assert.Empty(Directory.GetFiles(_directory.Path));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(5)]
    [InlineData(300_000)]
    public async Task A_changed_byte_of_the_file_is_found(int position)
    {
        await using var sorter = await FillAsync(RecordsOf(3000));
        var sorted = await sorter.ReadAsync();
        _file!.Position = position;
        var stored = _file.ReadByte();
        _file.Position = position;
        _file.WriteByte((byte)(stored ^ 0x80));

        Assert.Contains("has changed on the disk", Assert.Throws<IOException>(() => sorted.Count()).Message);
    }

    [Fact]
    public async Task A_file_that_cannot_be_written_fails_the_sorting()
    {
        await using var sorter = new RecordSorter(Order, static () => throw new IOException("full"), RunBytes);
        var failure = await Assert.ThrowsAsync<IOException>(async () =>
        {
            foreach (var record in RecordsOf(600))
            {
                await sorter.AddAsync(record);
            }

            await sorter.ReadAsync();
        });
        Assert.Equal("full", failure.Message);
    }

    private static string Describe(RaftStateRecord record) =>
        $"{record.GrainId} {record.StateName} {record.SerializerId.Value} {Convert.ToHexString(record.Payload.Span)}";

    // Every thousandth is larger than a buffer.
    private RaftStateRecord[] RecordsOf(int count)
    {
        output.WriteLine($"seed {Seed}");
        var random = new Random(Seed);
        return
        [
            .. Enumerable
                .Range(1, count)
                .Select(number => new RaftStateRecord(
                    GrainId.Create($"type{random.Next(3)}", $"{random.Next()}/{number}"),
                    random.Next(2) == 0 ? "" : "zählung",
                    new SerializerId((uint)random.NextInt64()),
                    random.GetItems<byte>([0, 1, 255], number % 1000 == 0 ? 2 * RunBytes : random.Next(1100))
                )),
        ];
    }

    private async Task<RecordSorter> FillAsync(RaftStateRecord[] records)
    {
        Directory.CreateDirectory(_directory.Path);
        var sorter = new RecordSorter(Order, () => _file = ScratchFile.Create(_directory.Path), RunBytes);
        foreach (var record in records)
        {
            await sorter.AddAsync(record);
        }

        return sorter;
    }
}
