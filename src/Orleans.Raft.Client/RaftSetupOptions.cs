namespace Orleans.Configuration;

/// <summary>
/// The five settings of <c>UseRaft</c>, for a program that sets them in code. A value overrides its key in the
/// configuration, and null leaves that key in force.
/// </summary>
public sealed class RaftSetupOptions
{
    /// <summary>The silo's stable name, to which its data belongs. Clients do not use it.</summary>
    /// <value>Null, which means the key <c>Orleans:Name</c>, or else <c>silo</c>.</value>
    public string? Name { get; set; }

    /// <summary>
    /// The silos that keep the data and the membership table, such as
    /// <c>s1=10.0.0.1:11311,s2=10.0.0.2:11311,s3=10.0.0.3:11311</c>. Give all silos the same list.
    /// </summary>
    /// <value>Null, which means the key <c>Orleans:Clustering:Voters</c>, or else one silo on this machine.</value>
    public string? Voters { get; set; }

    /// <summary>The secret that the cluster's silos share; see <see cref="RaftClusteringOptions.Secret"/>.</summary>
    /// <value>Null, which means the key <c>Orleans:Clustering:Secret</c>.</value>
    public string? Secret { get; set; }

    /// <summary>The silo's own directory on a persistent volume. Clients do not use it.</summary>
    /// <value>Null, which means the key <c>Orleans:Raft:DataDirectory</c>, or else <c>raft-data/{Name}</c>.</value>
    public string? DataDirectory { get; set; }

    /// <summary>The application's name. It is part of the key of every state, and must never change.</summary>
    /// <value>Null, which means the key <c>Orleans:ServiceId</c>, or else <c>default</c>.</value>
    public string? ServiceId { get; set; }
}
