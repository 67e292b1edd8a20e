using Orleans.Concurrency;
using Orleans.Raft.Replication;
using Orleans.Runtime;
using Orleans.Runtime.Services;
using Orleans.Services;

namespace Orleans.Raft.Hosting;

/// <summary>
/// A silo's end of all its channels. A grain service: addressed by silo, without directory or placement, and answering
/// from before the silo joins until after its last grain is gone.
/// </summary>
[Alias("Orleans.Raft.IRaftEndpoint")]
internal interface IRaftEndpoint : IGrainService
{
    /// <summary>Delivers one batch. Nothing comes back.</summary>
    [OneWay]
    [Alias("Deliver")]
    Task DeliverAsync([Immutable] BatchBytes batch);

    /// <summary>
    /// Answers. The call fails at once where no process listens at the silo's address, and with the cause while the
    /// silo's filters reject batches.
    /// </summary>
    [Alias("IsThere")]
    Task IsThereAsync();

    /// <summary>Answers a question that is not about a replica's log.</summary>
    [Alias("AskBirth")]
    Task<EndpointAnswer> AskAsync(EndpointQuestion question);
}

/// <summary>
/// A question to another silo. The aliases of the method and its types are part of the protocol, and cannot change.
/// </summary>
/// <param name="silo">Name of the asking silo.</param>
/// <param name="address">Its address as text.</param>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.BirthQuestion")]
internal sealed class EndpointQuestion(string silo, string address)
{
    /// <summary>Name of the asking silo.</summary>
    [Id(0)]
    public string Silo { get; } = silo;

    /// <summary>Its address as text.</summary>
    [Id(1)]
    public string Address { get; } = address;

    /// <summary>A <see cref="Wire.PeerRequest"/>; null from the 0.1.0 preview.</summary>
    [Id(2)]
    public byte[]? Request { get; init; }

    /// <summary>A question of <see cref="ExtensionClient"/>.</summary>
    [Id(10)]
    public string? ForExtension { get; init; }
}

/// <summary>An answer to an <see cref="EndpointQuestion"/>.</summary>
/// <param name="silo">Name of the answering silo.</param>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.BirthAnswer")]
internal sealed class EndpointAnswer(string silo)
{
    /// <summary>Name of the answering silo.</summary>
    [Id(0)]
    public string Silo { get; } = silo;

    /// <summary>A <see cref="Wire.PeerAnswer"/>; null from the 0.1.0 preview.</summary>
    [Id(5)]
    public byte[]? Answer { get; init; }

    /// <summary>The answer to <see cref="EndpointQuestion.ForExtension"/>; null if the silo has none.</summary>
    [Id(10)]
    public string? FromExtension { get; init; }
}

/// <summary>Reaches the endpoints of other silos.</summary>
internal sealed class RaftEndpointClient(IServiceProvider services) : GrainServiceClient<IRaftEndpoint>(services)
{
    /// <summary>The endpoint of a silo.</summary>
    public IRaftEndpoint On(SiloAddress silo) => GetGrainService(silo);
}
