using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>What the lines of one export or import need to know, looked up once for each grain type.</summary>
internal sealed class LineClasses(IServiceProvider services)
{
    private readonly Dictionary<string, ImportedClass[]> _classes = [];
    private readonly Dictionary<(Type, SerializerId), StateFromJson> _converters = [];
    private readonly Dictionary<string, int> _limits = [];

    /// <summary>The longest line of a provider's state. Parsed JSON takes twenty times its size in memory.</summary>
    public int MaxLineBytesOf(string provider)
    {
        if (!_limits.TryGetValue(provider, out var limit))
        {
            var options = services.GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>().Get(provider);
            limit = (3 * options.MaxStateSize) + (1 << 20);
            _limits[provider] = limit;
        }

        return limit;
    }

    public StateSerializers SerializersOf(string provider) =>
        services.GetRequiredKeyedService<StateSerializers>(provider);

    /// <inheritdoc cref="ImportedClass.AllOf"/>
    public ImportedClass[] AllOf(string type)
    {
        if (!_classes.TryGetValue(type, out var all))
        {
            all = ImportedClass.AllOf(GrainType.Create(type), services);
            _classes[type] = all;
        }

        return all;
    }

    public StateFromJson ConverterOf(Type type, StateSerializer writer)
    {
        writer = writer.For(type);
        var key = (type, writer.SerializerId);
        if (!_converters.TryGetValue(key, out var converter))
        {
            converter = StateFromJson.For(type, writer, services);
            _converters[key] = converter;
        }

        return converter;
    }
}
