using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;

namespace Orleans.Raft.Storage.Import;

/// <summary>Registers the parts of a provider's imports.</summary>
internal static class ImportRegistration
{
    public static void AddImports(this IServiceCollection services, string name)
    {
        services.AddPart(name, static parts => new RestoredIndexes(
            parts.Own<IndexGroups>(),
            parts.Own<LocalIndexes>(),
            parts.Serializers
        ));
        services.AddPart(name, CreateImporter);
        services.AddPart(name, CreateCopier);
    }

    private static StateImporter CreateImporter(ProviderParts parts) =>
        new(
            parts.Name,
            parts.Options,
            (parts.Router, parts.Serializers, parts.Own<RestoredIndexes>(), parts.Own<PayloadGuard>()),
            type => ImportedClass.AllOf(type, parts.Silo),
            parts.Time
        )
        {
            Access = parts.Own<StateAccess>(),
            Unique = parts.Own<UniqueImports>(),
        };

    private static StateCopier CreateCopier(ProviderParts parts) =>
        new(
            parts.Name,
            parts.Options,
            parts.Serializers,
            type => new GrainKeys(parts.Silo).ClassOf($"{type}"),
            parts.Shared<ILoggerFactory>().CreateLogger(LogCategories.Provider)
        );
}
