using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>The serializers that a silo has besides those in a provider's options.</summary>
internal sealed class SiloSerializers(Serializer binary, IServiceProvider services)
{
    public Serializer Binary => binary;

    /// <summary>Creates those that the application has registered under any key, and Orleans' binary one.</summary>
    public IEnumerable<IGrainStorageSerializer> FindAll() =>
        [
            .. services.GetServices<IGrainStorageSerializer>(),
            .. services.GetKeyedServices<IGrainStorageSerializer>(KeyedService.AnyKey),
            new OrleansGrainStorageSerializer(binary),
        ];
}
