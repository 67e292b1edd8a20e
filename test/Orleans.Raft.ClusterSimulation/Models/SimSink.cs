using System.Text.Json;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.ClusterSimulation;

internal enum SinkAccess
{
    Read,
    Write,
    List,
    ListFiles,
    Delete,
}

/// <summary>An object store for backups, which all silos share. A file appears only when it is complete.</summary>
internal sealed class SimSink(World world) : IRaftBackupSink
{
    private readonly Dictionary<(string Backup, string File), byte[]> _files = [];

    // Also the files that were deleted since.
    private readonly Dictionary<(string Backup, string File), byte[]> _stored = [];

    public int FailurePercent { get; set; }

    /// <summary>Whether a name stays in listings after its last file is gone, as in a bucket with versioning.</summary>
    public bool KeepsFolders { get; set; }

    /// <summary>Whether every deletion fails, as in an immutable container.</summary>
    public bool RefusesDeletions { get; set; }

    /// <summary>The backups whose files are listed but cannot be read.</summary>
    public HashSet<string> Archived { get; } = [];

    /// <summary>Whether the manifests of those can still be read, as if a rule archived only large files.</summary>
    public bool ArchivesOnlyParts { get; set; }

    /// <summary>Is told the backup and the name of each file that is stored.</summary>
    public event Action<string, string>? Stored;

    /// <summary>Is told the same of each file that is deleted.</summary>
    public event Action<string, string>? Deleted;

    /// <summary>Holds up an access to a file, just before it takes effect. It runs in the process that makes the access.</summary>
    public Func<SinkAccess, string, Task>? Delay { get; set; }

    /// <summary>Holds up the write of a file, by the names of its backup and its own.</summary>
    public Func<string, string, Task>? Hold { get; set; }

    public async Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken)
    {
        using var bytes = new MemoryStream();
        await ArriveAsync(SinkAccess.Write, file, cancellationToken);
        await (Hold?.Invoke(backup, file) ?? Task.CompletedTask).WaitAsync(cancellationToken);
        await content.CopyToAsync(bytes, cancellationToken);
        _files[(backup, file)] = _stored[(backup, file)] = bytes.ToArray();
        Stored?.Invoke(backup, file);
        await TravelAsync(cancellationToken);
    }

    public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
    {
        await ArriveAsync(SinkAccess.Read, file, cancellationToken);
        return !_files.TryGetValue((backup, file), out var bytes) ? null
            : Archived.Contains(backup) && (!ArchivesOnlyParts || BackupNames.IsPart(file))
                ? throw new IOException($"{backup}/{file} is archived.")
            : new MemoryStream(bytes, writable: false);
    }

    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        await ArriveAsync(SinkAccess.List, "", cancellationToken);
        return [.. KeepsFolders ? _stored.Keys.Select(static key => key.Backup).Union(Names) : Names];
    }

    public async Task<IReadOnlyList<RaftBackupFile>?> ListFilesAsync(string prefix, CancellationToken cancellationToken)
    {
        await ArriveAsync(SinkAccess.ListFiles, "", cancellationToken);
        return
        [
            .. _files
                .Where(file => file.Key.Backup.StartsWith(prefix, StringComparison.Ordinal))
                .Select(static file => new RaftBackupFile
                {
                    Backup = file.Key.Backup,
                    Name = file.Key.File,
                    Bytes = file.Value.Length,
                }),
        ];
    }

    public async Task DeleteAsync(string backup, string file, CancellationToken cancellationToken)
    {
        await ArriveAsync(SinkAccess.Delete, file, cancellationToken);
        if (RefusesDeletions)
        {
            throw new IOException("The container is immutable.");
        }

        if (_files.Remove((backup, file)))
        {
            Deleted?.Invoke(backup, file);
        }
    }

    public IEnumerable<string> Names => _files.Keys.Select(static key => key.Backup).Distinct();

    public bool Has(string backup, string file) => _files.ContainsKey((backup, file));

    public RaftBackup ManifestOf(string backup, string file) =>
        JsonElement.Parse(_stored[(backup, file)]).GetProperty("backup").Deserialize<RaftBackup>(BackupManifest.Json)!;

    /// <summary>Removes a file, or all files of a backup, as an operator or a lifecycle rule does.</summary>
    public void Lose(string backup, string? file = null) =>
        _files
            .Keys.Where(key => key.Backup == backup && (file ?? key.File) == key.File)
            .ToList()
            .ForEach(key => _files.Remove(key));

    /// <summary>Flips a bit of a file.</summary>
    public void Damage(string backup, string file)
    {
        var bytes = _files[(backup, file)] = [.. _files[(backup, file)]];
        bytes[world.Random.Next(bytes.Length)] ^= 1;
    }

    /// <summary>Another store with the files of one complete backup, or of an increment and all that it builds on.</summary>
    public SimSink CopyOf(string backup)
    {
        var copy = new SimSink(world);
        for (var name = backup; name is not null; name = ManifestOf(name, BackupManifest.Complete).Increment?.Previous)
        {
            foreach (var (key, bytes) in _stored.Where(file => file.Key.Backup == name))
            {
                copy._files[key] = copy._stored[key] = bytes;
            }
        }

        return copy;
    }

    /// <summary>The content of a file.</summary>
    public byte[] this[string backup, string file]
    {
        get => _files[(backup, file)];
        set => _files[(backup, file)] = value;
    }

    public override string ToString() => "the object store";

    private async Task ArriveAsync(SinkAccess access, string file, CancellationToken cancellationToken)
    {
        await TravelAsync(cancellationToken);
        await (Delay?.Invoke(access, file) ?? Task.CompletedTask).WaitAsync(cancellationToken);
    }

    private async Task TravelAsync(CancellationToken cancellationToken)
    {
        await world.WaitAsync(world.Random.Between(Millis(1), Millis(128))).WaitAsync(cancellationToken);
        if (world.Random.Percent(FailurePercent))
        {
            throw new SinkException();
        }
    }
}

internal sealed class SinkException() : IOException("The connection to the object store is broken.");
