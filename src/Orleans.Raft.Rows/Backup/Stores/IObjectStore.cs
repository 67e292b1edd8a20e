namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The requests of one vendor's object store, from which <see cref="ObjectSink"/> makes a sink. Each method may be
/// repeated, and throws what the vendor's SDK throws. <see cref="object.ToString"/> is the address of the bucket or
/// container, without any secret.
/// </summary>
internal interface IObjectStore
{
    /// <summary>Creates an object with one request. Returns false if the key has an object already.</summary>
    Task<bool> TryPutAsync(string key, string writer, Stream content, CancellationToken cancellationToken);

    /// <summary>Prepares an upload in parts, and returns its id.</summary>
    Task<string> BeginUploadAsync(string key, string writer, CancellationToken cancellationToken);

    /// <summary>Stores the part with a number from 1 on, and returns the tag by which the commit names it.</summary>
    Task<string> PutPartAsync(StoreUpload upload, int number, Stream content, CancellationToken cancellationToken);

    /// <summary>Joins the parts. Returns false if the key has an object already, or the parts are gone.</summary>
    Task<bool> TryCommitAsync(StoreUpload upload, IReadOnlyList<string> tags, CancellationToken cancellationToken);

    /// <summary>Removes the parts of an upload, but no object.</summary>
    Task AbortAsync(StoreUpload upload, CancellationToken cancellationToken);

    /// <summary>
    /// Begins to read an object at an offset. Returns null if the store says that this key has no object, or none with
    /// the <paramref name="etag"/> that is given.
    /// </summary>
    Task<StoredObject?> GetAsync(string key, long offset, string? etag, CancellationToken cancellationToken);

    /// <summary>
    /// One page of the keys' beginnings, from the start of the key to the first slash after the prefix.
    /// </summary>
    Task<(IReadOnlyList<string> Folders, string? Next)> ListAsync(
        string prefix,
        string? page,
        int pageSize,
        CancellationToken cancellationToken
    );

    /// <summary>One page of the objects whose keys begin with a prefix.</summary>
    Task<(IReadOnlyList<ListedObject> Objects, string? Next)> ListObjectsAsync(
        string prefix,
        string? page,
        int pageSize,
        CancellationToken cancellationToken
    );

    /// <summary>Removes a key's object and the parts of all its uploads, if there are any.</summary>
    Task DeleteAsync(string key, CancellationToken cancellationToken);

    /// <summary>What an exception of the SDK means; null for any other exception.</summary>
    StoreFailure? Explain(Exception exception);
}

/// <summary>An object as a listing has it.</summary>
internal sealed record ListedObject(string Key, long Bytes, DateTimeOffset? Written);

/// <summary>An upload in parts.</summary>
/// <param name="Key">The object that it creates.</param>
/// <param name="Writer">Stored with the object, to tell which call has created it.</param>
/// <param name="Id">The store's name for the upload.</param>
internal sealed record StoreUpload(string Key, string Writer, string Id);

/// <summary>An object that is being read.</summary>
/// <param name="Body">The bytes from the offset on.</param>
/// <param name="Bytes">How many those are.</param>
/// <param name="ETag">The object's version.</param>
/// <param name="Writer">What its upload has stored as <see cref="StoreUpload.Writer"/>.</param>
/// <param name="Response">Holds the connection.</param>
internal sealed record StoredObject(Stream Body, long Bytes, string ETag, string? Writer, IDisposable Response)
    : IDisposable
{
    /// <summary>The name of the metadata that holds <see cref="Writer"/>.</summary>
    public const string WriterName = "writer";

    public void Dispose() => Response.Dispose();
}

/// <summary>Why a request has failed.</summary>
/// <param name="Cause">The store's answer, without any secret.</param>
/// <param name="Remedy">A sentence that says what to do.</param>
/// <param name="IsTransient">Whether the same request may succeed later.</param>
internal sealed record StoreFailure(string Cause, string Remedy, bool IsTransient = false)
{
    public static StoreFailure Unreachable(string cause) =>
        new(cause, "Check the store's address, and the network between this machine and the store.", IsTransient: true);

    public static StoreFailure Busy(string cause) =>
        new(cause, "The store is overloaded or failing. Try again later.", IsTransient: true);
}
