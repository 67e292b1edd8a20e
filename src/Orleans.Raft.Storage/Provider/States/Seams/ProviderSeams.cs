namespace Orleans.Raft.Storage.States;

/// <summary>
/// The places at which features attach to a provider's reads and writes. The provider knows only these interfaces. Each
/// feature implements one in its own folder, and <c>RaftGrainStorageFactory</c> puts them together.
/// </summary>
/// <param name="Attachments">Adds data that commits atomically with a state. The outbox attaches here.</param>
/// <param name="Annotator">Derives data from a state when it is written. Indexes attach here.</param>
/// <param name="Encoder">Chooses the form in which a payload is sent. Compression and patches attach here.</param>
/// <param name="FirstRead">May remove a state before its grain gets it. Expiry attaches here.</param>
/// <param name="Interceptor">Stands between the provider and its groups. The faults of a test cluster attach
/// here.</param>
/// <param name="Classes">May refuse a read or a write, or add to a payload. The guard on releases attaches
/// here.</param>
internal sealed record ProviderSeams(
    IAttachmentSource Attachments,
    IWriteAnnotator Annotator,
    IPayloadEncoder Encoder,
    IFirstReadFilter? FirstRead,
    IWriteInterceptor? Interceptor,
    IClassGuard Classes
)
{
    /// <summary>Obtains what a write needs from other groups. Unique indexes attach here.</summary>
    public IWriteCoordinator? Coordinator { get; init; }

    /// <summary>Keeps a grain from answering from an old state. Null if the provider's reads may be stale anyway.</summary>
    public IGrainLeases? Leases { get; init; }
}
