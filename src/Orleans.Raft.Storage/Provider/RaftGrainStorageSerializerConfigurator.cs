using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Fills in the serializer: the keyed one of the provider's name, else Orleans' binary one, beside which the silo's is
/// kept where one was chosen. The JSON serializer that every silo has by default is no choice: it needs
/// parameterless constructors and settable members, and a state that can cross between grains should be storable as it
/// is.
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
