namespace Orleans.Raft.Hosting;

/// <summary>
/// Tells beforehand that a request would be rejected for overload. Preparing a request and throwing an exception through
/// several async methods cost half as much as doing it, so rejections would take the processors from admitted requests.
/// </summary>
internal interface IGroupAdmission
{
    /// <summary>False while the silo admits all requests, which is much cheaper to find out.</summary>
    bool IsCrowded { get; }

    /// <summary>The error with which a request to the group would be rejected now; null if it would not.</summary>
    Exception? Reject(IRaftGroup group, bool isRead);
}
