namespace Orleans.Raft.Storage.Releases;

/// <summary>Connects streams and journals with the guard of one provider.</summary>
internal sealed class StoredClasses(Release release, PayloadGuard guard) : IStoredClasses
{
    /// <inheritdoc/>
    public void RecordEvents(ReadOnlyMemory<byte> events)
    {
        if (guard.HasBegun)
        {
            guard.Recorder.RecordEventsSoon(events);
        }
    }

    /// <inheritdoc/>
    public ValueTask PassAsync(CancellationToken cancellationToken) =>
        release.Serializers.Gate.PassAsync(cancellationToken);
}
