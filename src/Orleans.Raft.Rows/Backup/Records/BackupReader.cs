using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Reads a backup front to back and accepts only what its checksums confirm.</summary>
/// <param name="source">The file.</param>
/// <param name="isIncrement">Whether it must be a part of an increment; otherwise it must not.</param>
internal sealed class BackupReader(Stream source, bool isIncrement = false)
{
    private readonly long _start = source.CanSeek ? source.Position : 0;

    /// <summary>Bytes read up to the end of the last whole block.</summary>
    public long Position { get; private set; }

    /// <summary>Checksum of the last whole block.</summary>
    public ulong Checksum { get; private set; }

    /// <summary>True if the backup was valid as far as it goes, but its end is missing.</summary>
    public bool IsCutOff { get; private set; }

    /// <summary>The content of the last <see cref="BackupBlockKind.Metadata"/> block so far; empty if there was none.</summary>
    public ReadOnlyMemory<byte> Metadata { get; private set; }

    /// <summary>When the file, or the backup of the cluster, was begun; known once its first record has been read.</summary>
    public DateTimeOffset Begun { get; private set; }

    /// <summary>Verifies the whole backup and rewinds the stream; does nothing if the stream can't seek.</summary>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        if (source.CanSeek)
        {
            await foreach (var _ in ReadBlocksAsync(cancellationToken)) { }

            source.Position = _start;
        }
    }

    /// <summary>All records.</summary>
    /// <param name="family">The family that is to get them. Providers take each other's records.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    /// <exception cref="InvalidDataException">The backup holds another kind of records.</exception>
    public async IAsyncEnumerable<RaftStateRecord> ReadAsync(
        string family,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (var block in ReadBlocksAsync(cancellationToken))
        {
            if (block.Kind is BackupBlockKind.Header)
            {
                RequireKind(block.Content, family);
                var milliseconds = BinaryPrimitives.ReadInt64LittleEndian(block.Content.Span[sizeof(int)..]);
                Begun = DateTimeOffset.FromUnixTimeMilliseconds(milliseconds);
            }

            if (block.Kind is not (BackupBlockKind.States or BackupBlockKind.Deletions))
            {
                continue;
            }

            foreach (var record in StatesOf(block.Content, block.Kind is BackupBlockKind.Deletions))
            {
                yield return record;
            }
        }
    }

    /// <summary>All blocks, the last one included.</summary>
    /// <exception cref="InvalidDataException">The stream is not a backup, or is damaged or cut off.</exception>
    public async IAsyncEnumerable<BackupBlock> ReadBlocksAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        Position = 0;
        Checksum = 0;
        var magic = new byte[BackupFormat.Magic.Length];
        var length = await source.ReadAtLeastAsync(magic, magic.Length, false, cancellationToken);
        if (length < magic.Length)
        {
            IsCutOff = BackupFormat.Magic.StartsWith(magic.AsSpan(0, length));
            throw Wrong("the stream is too short for a backup");
        }

        RequireMagic(magic);
        Position = magic.Length;
        BackupBlock block;
        do
        {
            block = await ReadBlockAsync(cancellationToken);
            if (block.Kind is BackupBlockKind.Metadata)
            {
                Metadata = block.Content;
            }

            yield return block;
        } while (block.Kind is not BackupBlockKind.End);
    }

    private async Task<BackupBlock> ReadBlockAsync(CancellationToken cancellationToken)
    {
        var prefix = new byte[BackupFormat.PrefixSize];
        await FillAsync(prefix, cancellationToken);
        var length = BinaryPrimitives.ReadInt32LittleEndian(prefix.AsSpan(1));
        if (length is < 0 or > BackupFormat.MaxContent)
        {
            throw Wrong($"a block has a length of {length} bytes");
        }

        var block = GC.AllocateUninitializedArray<byte>(prefix.Length + length + sizeof(ulong));
        prefix.CopyTo(block, 0);
        await FillAsync(block.AsMemory(prefix.Length), cancellationToken);
        var checksum = BackupFormat.ChecksumOf(block.AsSpan(..^sizeof(ulong)), Checksum);
        if (checksum != BinaryPrimitives.ReadUInt64LittleEndian(block.AsSpan(^sizeof(ulong)..)))
        {
            throw Wrong("a block is damaged, or others are missing before it");
        }

        Checksum = checksum;
        Position += block.Length;
        return new BackupBlock((BackupBlockKind)block[0], block.AsMemory(prefix.Length, length));
    }

    private IEnumerable<RaftStateRecord> StatesOf(ReadOnlyMemory<byte> content, bool areDeleted)
    {
        var reader = new ByteReader(content);
        while (!reader.IsAtEnd)
        {
            var key = reader.Bytes();
            var (serializerId, payload) = areDeleted ? default : ((uint)reader.Int32(), reader.Bytes());
            if (reader.IsBroken || !RecordKey.TryParse(key.Span, out var grain, out var state))
            {
                throw Wrong(
                    "the block before has states that this release can't read; restore with the one that wrote it"
                );
            }

            yield return areDeleted
                ? RaftStateRecord.Deletion(grain, state)
                : new RaftStateRecord(grain, state, new SerializerId(serializerId), payload);
        }
    }

    private void RequireKind(ReadOnlyMemory<byte> header, string family)
    {
        var name = Encoding.UTF8.GetString(header.Span[(sizeof(int) + sizeof(long))..]);
        if (name != family && (FamilySettings.IsReserved(name) || FamilySettings.IsReserved(family)))
        {
            throw Wrong(
                name switch
                {
                    FamilySettings.Reminders => "it has reminders; restore it with IRaftReminderCatalog",
                    _ when FamilySettings.IsReserved(name) => $"it has the rows of '{name}'; restore the whole backup",
                    _ => $"it has the grain states of provider '{name}'; restore it with IRaftStorageCatalog",
                }
            );
        }
    }

    private async Task FillAsync(Memory<byte> bytes, CancellationToken cancellationToken)
    {
        if (await source.ReadAtLeastAsync(bytes, bytes.Length, false, cancellationToken) < bytes.Length)
        {
            IsCutOff = true;
            throw Wrong("it ends in the middle: the backup was cut off, or its copy was");
        }
    }

    private void RequireMagic(byte[] found)
    {
        var magic = isIncrement ? BackupFormat.IncrementMagic : BackupFormat.Magic;
        if (found.AsSpan().SequenceEqual(CipherFormat.Magic))
        {
            throw Wrong("it is encrypted, and can be read only as a part of its backup");
        }

        if (!isIncrement && found.AsSpan().SequenceEqual(BackupFormat.IncrementMagic))
        {
            throw Wrong("it has only the changes of an increment, and can be read only with its full backup");
        }

        if (!found.AsSpan(..^1).SequenceEqual(magic[..^1]))
        {
            throw Wrong($"it begins with '{Encoding.Latin1.GetString(found)}', which no backup does");
        }

        if (found[^1] != magic[^1])
        {
            throw Wrong($"it has version {found[^1]}, this release reads version {magic[^1]}. Upgrade this silo");
        }
    }

    private InvalidDataException Wrong(string what) => new($"This backup can't be read at byte {Position}: {what}.");
}
