namespace Orleans.Raft.Storage.Rows;

/// <summary>Hears of each durable job. Only the package Orleans.Raft.Testing registers one.</summary>
internal interface IJobObserver
{
    /// <summary>A job was scheduled.</summary>
    /// <param name="id">The job's id.</param>
    /// <param name="cancel">Cancels it through the services of any running silo.</param>
    void OnScheduled(string id, Func<IServiceProvider, CancellationToken, Task> cancel);
}
