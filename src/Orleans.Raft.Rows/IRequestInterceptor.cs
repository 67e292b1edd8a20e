namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Stands between a grain and what it stores outside of its state. Only the package Orleans.Raft.Testing registers one.
/// </summary>
internal interface IRequestInterceptor
{
    /// <summary>Runs the publishing of events.</summary>
    Task PublishAsync(Func<Task> publish);

    /// <summary>Runs the scheduling or the cancellation of a durable job.</summary>
    Task ChangeJobAsync(Func<Task> change);
}
