using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Migration;

/// <summary>What a <see cref="ProviderMove"/> gets from its provider and its silo.</summary>
internal sealed class MoveParts
{
    public required string ServiceId { get; init; }

    public required IFeatureHost Host { get; init; }

    public required ClusterMetadataStore MetadataStore { get; init; }

    public required ILogger Logger { get; init; }

    public required GroupRouter Router { get; init; }

    public required StateSerializers Serializers { get; init; }

    public required ICheckedSerializer Foreign { get; init; }

    public required IActivatorProvider Activators { get; init; }

    public required IGrainContextAccessor? Contexts { get; init; }

    public required StateTypeResolver Classes { get; init; }

    public required GrainIdParseRepair Texts { get; init; }

    /// <summary>The storage from or to which the states move.</summary>
    public required IGrainStorage Other { get; init; }

    /// <summary>Finds the storages that a grain can get under a provider's name.</summary>
    public required Func<string, IGrainStorage[]> StoragesOf { get; init; }

    /// <summary>Passed on to the application's listing.</summary>
    public required IServiceProvider ListingServices { get; init; }
}
