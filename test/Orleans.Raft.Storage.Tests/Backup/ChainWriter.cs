using System.Security.Cryptography;
using System.Text;
using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>Writes backups and increments of one provider into a directory, without a cluster.</summary>
internal sealed class ChainWriter : IDisposable
{
    public const string Part = "1-shop.bak";

    public static readonly DateTimeOffset Start = new(2027, 1, 5, 2, 0, 0, TimeSpan.Zero);

    private readonly TemporaryDirectory _directory = new();

    public ChainWriter() => Sink = new(_directory.Path);

    public RaftBackupDirectory Sink { get; }

    public RaftBackupOptions Options { get; } = new();

    public string ServiceId { get; set; } = "shop";

    public Guid Cluster { get; set; } = Guid.NewGuid();

    public static RaftStateRecord State(string key, string value) =>
        new(GrainId.Create("cart", key), "state", Encoding.UTF8.GetBytes(value));

    public static RaftStateRecord Deletion(string key) =>
        RaftStateRecord.Deletion(GrainId.Create("cart", key), "state");

    public static byte[] Encode(RaftStateRecord[] records, bool isIncrement)
    {
        using var bytes = new MemoryStream();
        RecordsPage[] pages =
        [
            new(records, IsGroupEnd: true, new RaftExportProgress(new("shop", 0), 1, 1, 1, records.Length, 0)),
        ];
        var writer = new BackupWriter(bytes, "shop", 1, TimeProvider.System) { IsIncrement = isIncrement };
        writer.RunAsync((_, _) => pages.ToAsyncEnumerable(), null, default).GetAwaiter().GetResult();
        return bytes.ToArray();
    }

    public string PathOf(RaftBackup backup, string file = "") => Path.Combine(_directory.Path, backup.Name, file);

    /// <summary>Writes an increment after a link, or a full backup.</summary>
    /// <param name="previous">The link; null for a full backup.</param>
    /// <param name="minute">Its restore point, from <see cref="Start"/>. Its name has a time two seconds earlier.</param>
    /// <param name="records">Its content.</param>
    public async Task<RaftBackup> WriteAsync(RaftBackup? previous, int minute, params RaftStateRecord[] records)
    {
        var (keys, id, time) = (new BackupKeys(Options), Guid.NewGuid(), Start.AddMinutes(minute));
        var place = previous is null ? null : ChainLink.Of(previous, 0, null!).Successor;
        var backup = new RaftBackup
        {
            Name = place is null
                ? BackupNames.New(time.AddSeconds(-2))
                : IncrementName.New(place.Base, place.Number, time.AddSeconds(-2)),
            Id = id,
            Time = time,
            ServiceId = ServiceId,
            Cluster = Cluster,
            IsScheduled = true,
            Increment = place,
            Encryption = keys.Describe(id),
        };
        var part = new RaftBackupPart
        {
            Name = "shop",
            File = Part,
            Records = records.Length,
        };
        using var plain = new MemoryStream(Encode(records, place is not null));
        using var stored = new MemoryStream();
        await using var encrypted = keys.Encrypt(backup, part, plain);
        await (encrypted ?? plain).CopyToAsync(stored);
        return await StoreAsync(backup with { Parts = [part] }, stored.ToArray(), keys);
    }

    /// <summary>Stores a part with a manifest that has its checksum. Without keys, the manifest keeps its signature.</summary>
    public async Task<RaftBackup> StoreAsync(RaftBackup backup, byte[] content, BackupKeys? keys = null)
    {
        backup = backup with
        {
            Parts =
            [
                backup.Parts[0] with
                {
                    Bytes = content.Length,
                    Sha256 = Convert.ToHexStringLower(SHA256.HashData(content)),
                },
            ],
        };
        backup = keys?.Sign(backup) ?? backup;
        await Sink.DeleteIncompleteAsync(backup, default);
        await Sink.WriteAsync(backup.Name, Part, new MemoryStream(content), default);
        await BackupManifest.WriteAsync(Sink, backup, BackupManifest.Complete, default);
        return backup;
    }

    /// <summary>What a restore of a restore point would write, as "key=value" in order.</summary>
    public async Task<string[]> MergeAsync(RaftBackup mark)
    {
        var keys = new BackupKeys(Options);
        var chain = await BackupChain.ReadAsync(Sink, mark.Name, keys, null, default);
        return await chain
            .ReadAsync(mark.Parts[0], new PartReader(Sink, "", 0, null), keys, null, default)
            .Select(static one => $"{one.GrainId.Key}={Encoding.UTF8.GetString(one.Payload.Span)}")
            .Order(StringComparer.Ordinal)
            .ToArrayAsync();
    }

    public void Dispose() => _directory.Dispose();
}
