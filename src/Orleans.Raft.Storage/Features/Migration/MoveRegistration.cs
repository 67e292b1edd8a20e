using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Import;

namespace Orleans.Raft.Storage.Migration;

/// <summary>Registers what a provider needs if its options turn out to declare a move.</summary>
internal static class MoveRegistration
{
    public static void AddMoves(this IServiceCollection services, string name)
    {
        services.AddKeyedTransient<IMoveOptions>(name, (silo, _) => new ProviderParts(silo, name).Options);
        MoveHost.Add(services, name, static (silo, name) => Create(new(silo, name)));
    }

    private static ProviderMove Create(ProviderParts parts) =>
        new(parts.Name, parts.Options, (parts.Router, parts.Serializers, parts.Own<StateCopier>()), parts.Silo);
}
