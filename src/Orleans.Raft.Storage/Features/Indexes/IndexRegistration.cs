using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Transactions;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Registers the parts of a provider's indexes.</summary>
internal static class IndexRegistration
{
    public static void AddIndexes(this IServiceCollection services, string name)
    {
        if (!services.Any(static service => service.ServiceType == typeof(IndexBuilder)))
        {
            services.AddSummarizedLog<IndexBuilder>(["Name", "Index", "Work"], category: LogCategories.Indexes);
        }

        services.AddPart(name, CreateLocal);
        services.AddPart(name, CreateGroups);
        services.AddPart(name, static parts => ActivatorUtilities.CreateInstance<IndexPeers>(parts.Silo, parts.Name));
        services.AddPart(name, CreateBuilder);
        services.AddPart(name, CreateMonitor);
        services.AddPart(name, static parts => new BatchedPageReader(parts.Name, parts.Host));
        services.AddPart<IIndexReader>(name, CreateReader);
        services.AddPart<IRaftIndexManagement>(name, CreateManagement);
        services.AddWork(name, static parts => parts.IsOfCluster ? parts.Own<IndexMonitor>() : null);
        services.AddWork(name, FindBuilder);
        services.AddWork(name, static parts =>
            parts.IsOfCluster ? new Answers(parts.Host, parts.Silo, FindBuilder(parts) is not null) : null
        );
    }

    private static IndexBuilder? FindBuilder(ProviderParts parts) =>
        !parts.Own<LocalIndexes>().All.IsEmpty && parts.IsOfCluster ? parts.Own<IndexBuilder>() : null;

    private static LocalIndexes CreateLocal(ProviderParts parts)
    {
        var options = parts.Options;
        var declared = DeclaredIndexes.Create(parts.Name, options.Indexes, parts.Silo);
        RaftIndex[] own = options.Move is null ? [.. UnsettledIndex.For(parts.Name, declared, parts.Silo)] : [];
        if (own.Length > 0)
        {
            declared = DeclaredIndexes.Create(parts.Name, [.. options.Indexes, .. own], parts.Silo);
        }

        return new(declared, token => parts.Shared<ClusterClock>().StampAsync(token));
    }

    private static IndexGroups CreateGroups(ProviderParts parts) =>
        new(parts.Name, parts.Router, parts.Own<StateRecords>(), IFamilyCatalog.Of(parts.Shared<IRaftGroupFactory>()))
        {
            Settler = parts.Shared<ITransactionSettler>,
            Host = parts.IsOfCluster ? parts.Host : null,
        };

    private static IndexBuilder CreateBuilder(ProviderParts parts) =>
        new(
            parts.Own<IndexGroups>(),
            parts.Own<LocalIndexes>(),
            parts.Host,
            parts.Silo.GetSummarizedLog<IndexBuilder>()
        );

    private static IndexMonitor CreateMonitor(ProviderParts parts) =>
        new(
            parts.Own<IndexGroups>(),
            parts.Own<LocalIndexes>(),
            parts.Own<IndexPeers>(),
            parts.Host,
            parts.Silo.GetSummarizedLog<IndexBuilder>()
        );

    private static IndexReader CreateReader(ProviderParts parts)
    {
        var isOfCluster = parts.IsOfCluster;

        // The payloads in a backing storage are read by the replica of each group.
        var readsBySilo = isOfCluster && parts.Options.BackingStorageName is null;
        return new(parts.Own<IndexGroups>(), parts.Own<LocalIndexes>(), ClusterMetadataStore.Of(parts.Silo))
        {
            Monitor = isOfCluster ? parts.Own<IndexMonitor>() : null,
            ClassOf = DeclaredIndexes.ClassesOf(parts.Silo),
            Shortcut = parts.Own<IIndexShortcut>(),
            CheckSelectors = isOfCluster ? parts.Own<Releases.SelectorCheck>().AdmitAsync : null,
            Builder = FindBuilder(parts),
            Silos = readsBySilo ? parts.Own<BatchedPageReader>() : null,
        };
    }

    private static IndexManagement CreateManagement(ProviderParts parts)
    {
        var builder = FindBuilder(parts);
        var peers = parts.IsOfCluster ? parts.Own<IndexPeers>() : null;
        return new(
            parts.Own<IndexGroups>(),
            parts.Own<LocalIndexes>(),
            group => builder?.Watch(group),
            token => new Releases.HistoryStore(parts.Router).ChangeAsync(static one => one.AfterRebuild(), token),
            peers,
            parts.Silo
        );
    }

    /// <summary>Answers the questions of other silos, each of which names its provider.</summary>
    private sealed class Answers(IFeatureHost host, IServiceProvider services, bool hasIndexes)
        : ILifecycleParticipant<ISiloLifecycle>
    {
        public void Participate(ISiloLifecycle observer)
        {
            host.Peers.Answer(PeerRequest.QuestionOneofCase.IndexPages, AnswerAsync);
            if (hasIndexes)
            {
                host.Peers.Answer(PeerRequest.QuestionOneofCase.Index, request =>
                    Task.FromResult(Answer(request.Index))
                );
            }
        }

        private Task<PeerAnswer> AnswerAsync(PeerRequest request) =>
            services.GetKeyedService<BatchedPageReader>(request.IndexPages.Provider)?.AnswerAsync(request.IndexPages)
            ?? Task.FromResult(new PeerAnswer { Failure = "it does not have the provider" });

        private PeerAnswer Answer(IndexQuestion question)
        {
            if (question.IsDisputed)
            {
                services.GetKeyedService<Releases.SelectorCheck>(question.Provider)?.OnDisputed(question.Id);
            }

            return new() { DeclaresIndex = Declares(question) };
        }

        private bool Declares(IndexQuestion question) =>
            services.GetKeyedService<LocalIndexes>(question.Provider)?.All.Any(index => index.Id == question.Id)
                is true;
    }
}
