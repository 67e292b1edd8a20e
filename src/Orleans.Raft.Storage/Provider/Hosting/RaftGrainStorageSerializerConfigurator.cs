using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Sets the default serializer: the keyed service under the provider's name, else Orleans' binary serializer. In the
/// second case a serializer that the user chose for the whole silo is recorded too. The JSON serializer that every silo
/// has by default does not count as chosen: it needs parameterless constructors and settable members, and any state
/// that can be passed between grains should be storable unchanged.
/// </summary>
internal sealed class RaftGrainStorageSerializerConfigurator(IServiceProvider services)
    : IPostConfigureOptions<RaftGrainStorageOptions>
{
    /// <inheritdoc/>
    public void PostConfigure(string? name, RaftGrainStorageOptions options)
    {
        options.GrainStorageSerializer ??= services.GetKeyedService<IGrainStorageSerializer>(name)!;
        if (options.GrainStorageSerializer is null)
        {
            options.GrainStorageSerializer = new OrleansGrainStorageSerializer(
                services.GetRequiredService<Serializer>()
            );
            options.DefaultSerializer = options.GrainStorageSerializer;
            options.SiloSerializer = FindChosen();
        }
    }

    private IGrainStorageSerializer? FindChosen()
    {
        var registered = services.GetServices<IGrainStorageSerializer>().ToArray();
        return registered is [] or [JsonGrainStorageSerializer] or [.., OrleansGrainStorageSerializer]
            ? null
            : registered[^1];
    }
}
