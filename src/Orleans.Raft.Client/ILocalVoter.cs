namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The voter that runs in this process, as the table's client sees it. The silo's package implements it; a client has
/// no voter, and so needs no storage engine.
/// </summary>
internal interface ILocalVoter : ITableServer, IAsyncDisposable
{
    /// <summary>The identity that the handshake sends to other processes.</summary>
    PeerIdentity Self { get; }

    /// <summary>Why the voter takes no part in the group; empty while it does, or is a spare.</summary>
    string Finding { get; }

    /// <summary>What is wrong with the files of its directory; null while nothing is known to be.</summary>
    string? Damage { get; }

    /// <summary>
    /// The error if the voter's directory belongs to another cluster id; null unless that was detected.
    /// </summary>
    string? OtherCluster { get; }

    /// <summary>Whether the voter has a replica of the table and knows a leader.</summary>
    bool HasLeader { get; }

    /// <summary>Whether it is an eligible silo that the group knows, and has no replica.</summary>
    bool IsSpare { get; }

    /// <summary>The table as applied here; null while this process has no replica of it.</summary>
    TableView? Table { get; }

    /// <summary>
    /// Completes if the voter's directory is damaged, and the other voters can do without it. The result empties the
    /// directory and opens a new voter, once this one is disposed. It can be called again after a failure.
    /// </summary>
    Task<VoterOpener> Successor { get; }

    /// <summary>Accepts connections from now on.</summary>
    /// <exception cref="InvalidOperationException">The address can't be listened on.</exception>
    void Listen();

    /// <summary>Takes part in the group from now on.</summary>
    void Start();
}

/// <summary>Opens the voter's data. The voter neither listens nor takes part before it is started.</summary>
/// <param name="node">The process's links to the other voters, and its handshake.</param>
/// <param name="cancellationToken">Ends the opening.</param>
internal delegate Task<ILocalVoter> VoterOpener(ClusteringNode node, CancellationToken cancellationToken);
