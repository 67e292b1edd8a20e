namespace Orleans.Raft.ClusterSimulation;

/// <summary>An object store for backups, which all silos share. A file appears only when it is complete.</summary>
internal sealed class SimSink(World world) : IRaftBackupSink
{
    private readonly Dictionary<(string Backup, string File), byte[]> _files = [];

    public int FailurePercent { get; set; }

    /// <summary>Is told the backup and the name of each file that is stored.</summary>
    public event Action<string, string>? Stored;

    public async Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken)
    {
        using var bytes = new MemoryStream();
        await TravelAsync(cancellationToken);
        await content.CopyToAsync(bytes, cancellationToken);
        _files[(backup, file)] = bytes.ToArray();
        Stored?.Invoke(backup, file);
        await TravelAsync(cancellationToken);
    }

    public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
    {
        await TravelAsync(cancellationToken);
        return _files.TryGetValue((backup, file), out var bytes) ? new MemoryStream(bytes, writable: false) : null;
    }

    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        await TravelAsync(cancellationToken);
        return [.. _files.Keys.Select(static key => key.Backup).Distinct()];
    }

    public async Task DeleteAsync(string backup, string file, CancellationToken cancellationToken)
    {
        await TravelAsync(cancellationToken);
        _files.Remove((backup, file));
    }

    /// <summary>Another store with the files of one backup.</summary>
    public SimSink CopyOf(string backup)
    {
        var copy = new SimSink(world);
        _files.Where(file => file.Key.Backup == backup).ToList().ForEach(file => copy._files.Add(file.Key, file.Value));
        return copy;
    }

    public override string ToString() => "the object store";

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
