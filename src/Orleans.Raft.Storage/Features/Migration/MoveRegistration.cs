using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Providers;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Migration;

/// <summary>Registers what a provider needs if its options turn out to declare a move.</summary>
internal static class MoveRegistration
{
    public static void AddMoves(this IServiceCollection services, string name)
    {
        services.AddKeyedTransient<IMoveOptions>(name, (silo, _) => new ProviderParts(silo, name).Options);
        services.AddPart(name, static parts => new MoveHost(new(parts.Name, parts.Options, PartsOf(parts))));
        services.AddPart(name, static parts => new UndeclaredMove(
            parts.Name,
            parts.Host,
            parts.Shared<ClusterMetadataStore>(),
            new MoveGroups(new(ServiceIdOf(parts), parts.Name, parts.Shared<IRaftGroupFactory>()))
        ));
        services.AddPart<IRaftMoveManagement>(name, static parts =>
            MoveHost.Find(parts.Silo, parts.Name)?.Management
            ?? throw new RaftException(
                $"Raft grain storage '{parts.Name}' declares no move. Call MoveFrom or MoveTo on its options."
            )
        );
        services.AddWork(name, static parts => new Work(parts));
    }

    private static MoveParts PartsOf(ProviderParts parts)
    {
        var silo = parts.Silo;
        var declared = parts.Options.Move!;
        var classes =
            from grain in silo.GetService<IOptions<GrainTypeOptions>>()?.Value.Classes ?? []
            where !grain.IsAbstract
            select (grain, parts.Shared<GrainTypeResolver>().GetGrainType(grain));
        return new()
        {
            ServiceId = ServiceIdOf(parts),
            Host = parts.Host,
            MetadataStore = parts.Shared<ClusterMetadataStore>(),
            Logger = parts.Shared<ILoggerFactory>().CreateLogger(LogCategories.Move),
            Router = parts.Router,
            Serializers = parts.Serializers,
            Foreign = parts.Own<StateCopier>(),
            Activators = parts.Shared<IActivatorProvider>(),
            Contexts = silo.GetService<IGrainContextAccessor>(),
            Classes = new(parts.Name, declared, classes, new GrainKeys(silo), named: silo),
            Texts = new(silo.GetService<IClusterManifestProvider>()),
            Other = silo.GetRequiredKeyedService<IGrainStorage>(declared.OtherProvider),
            StoragesOf = name => StoragesOf(silo, name),
            ListingServices = silo,
        };
    }

    private static string ServiceIdOf(ProviderParts parts) => parts.Shared<IOptions<ClusterOptions>>().Value.ServiceId;

    private static IGrainStorage[] StoragesOf(IServiceProvider silo, string name)
    {
        List<IGrainStorage?> found = [silo.GetKeyedService<IGrainStorage>(name)];

        // A state that names no provider gets the storage that has no name.
        if (name is ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME)
        {
            found.Add(silo.GetService<IGrainStorage>());
        }

        return [.. found.OfType<IGrainStorage>().Distinct()];
    }

    // A silo has one handler for the questions about all its providers.
    private static async Task<PeerAnswer> AnswerAsync(IServiceProvider silo, PeerRequest request)
    {
        var question = JsonSerializer.Deserialize<MoveStatusQuery>(request.Move, JsonSerializerOptions.Web)!;
        if (MoveHost.Find(silo, question.Provider) is not { } host)
        {
            return new() { Move = "" };
        }

        return new() { Move = JsonSerializer.Serialize(await host.AnswerAsync(question), JsonSerializerOptions.Web) };
    }

    /// <summary>Runs the move that this silo declares, or reports one that it should declare.</summary>
    private sealed class Work(ProviderParts parts) : ILifecycleParticipant<ISiloLifecycle>, IHealthFindings
    {
        private readonly MoveHost? _host = MoveHost.Find(parts.Silo, parts.Name);

        public IEnumerable<Finding> Find()
        {
            if (_host is not null)
            {
                return _host.Report();
            }

            return ClusterMetadataStore.Of(parts.Silo) is null ? [] : parts.Own<UndeclaredMove>().Report();
        }

        public void Participate(ISiloLifecycle observer)
        {
            if (_host is not null)
            {
                parts.Host.Peers.Answer(PeerRequest.QuestionOneofCase.Move, request =>
                    AnswerAsync(parts.Silo, request)
                );
                _host.RunWith(observer);
            }
        }
    }
}
