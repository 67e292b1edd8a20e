using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Transactions;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Registers what a provider's indexes need, each as a service under the provider's name.</summary>
internal static class IndexRegistration
{
    public static void AddIndexes(this IServiceCollection services, string name)
    {
        if (!services.Any(static service => service.ServiceType == typeof(IndexBuilder)))
        {
            services.AddSummarizedLog<IndexBuilder>(["Name", "Index", "Work"], category: LogCategories.Indexes);
        }

        services.TryAddKeyedSingleton(name, (provider, _) => CreateLocal(provider, name));
        services.TryAddKeyedSingleton(name, (provider, _) => RaftGrainStorageFactory.CreateIndexGroups(provider, name));
        services.TryAddKeyedSingleton(name, (provider, _) =>
            new IndexBuilder(
                Get<IndexGroups>(provider),
                Get<LocalIndexes>(provider),
                provider.GetRequiredService<IFeatureHost>(),
                provider.GetSummarizedLog<IndexBuilder>()
            )
        );
        services.TryAddKeyedSingleton(name, (provider, _) =>
            new IndexMonitor(
                Get<IndexGroups>(provider),
                Get<LocalIndexes>(provider),
                CreatePeers(provider, name)!,
                provider.GetRequiredService<IFeatureHost>(),
                provider.GetSummarizedLog<IndexBuilder>()
            )
        );
        services.TryAddKeyedSingleton(name, (provider, _) =>
            new BatchedPageReader(name, provider.GetRequiredService<IFeatureHost>())
        );
        services.TryAddKeyedSingleton<IIndexReader>(name, (provider, _) => new IndexReader(
                Get<IndexGroups>(provider),
                Get<LocalIndexes>(provider),
                ClusterMetadataStore.Of(provider)
            )
            {
                Monitor = IsOfCluster(provider) ? Get<IndexMonitor>(provider) : null,
                ClassOf = DeclaredIndexes.ClassesOf(provider),
                Shortcut = Get<IIndexShortcut>(provider),
                CheckSelectors = IsOfCluster(provider) ? Get<Releases.SelectorCheck>(provider).AdmitAsync : null,
                Builder = HasBuilder(provider, name) ? Get<IndexBuilder>(provider) : null,

                // The payloads in a backing storage are read by the replica of each group.
                Silos =
                    IsOfCluster(provider) && OptionsOf(provider, name).BackingStorageName is null
                        ? Get<BatchedPageReader>(provider)
                        : null,
            });
        services.TryAddKeyedSingleton<IRaftIndexManagement>(name, (provider, _) =>
            new IndexManagement(
                Get<IndexGroups>(provider),
                Get<LocalIndexes>(provider),
                Watch(provider),
                CreatePeers(provider, name),
                provider
            )
        );
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider => new Start(provider, name));
        services.AddSingleton<IHealthFindings>(provider => new Start(provider, name));

        T Get<T>(IServiceProvider provider)
            where T : notnull => provider.GetRequiredKeyedService<T>(name);

        Action<RaftGroupId> Watch(IServiceProvider provider) =>
            HasBuilder(provider, name) ? Get<IndexBuilder>(provider).Watch : static _ => { };
    }

    private static RaftGrainStorageOptions OptionsOf(IServiceProvider services, string name) =>
        services.GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>().Get(name);

    private static bool HasBuilder(IServiceProvider services, string name) =>
        !services.GetRequiredKeyedService<LocalIndexes>(name).All.IsEmpty && IsOfCluster(services);

    private static bool IsOfCluster(IServiceProvider services) =>
        IFamilyCatalog.Of(services.GetRequiredService<IRaftGroupFactory>()).IsOfCluster;

    private static IndexPeers? CreatePeers(IServiceProvider services, string name) =>
        IsOfCluster(services) ? ActivatorUtilities.CreateInstance<IndexPeers>(services, name) : null;

    private static LocalIndexes CreateLocal(IServiceProvider services, string name)
    {
        var options = OptionsOf(services, name);
        var declared = DeclaredIndexes.Create(name, options.Indexes, services);
        RaftIndex[] own = options.Move is null ? [.. UnsettledIndex.For(name, declared, services)] : [];
        return new(own is [] ? declared : DeclaredIndexes.Create(name, [.. options.Indexes, .. own], services), token =>
            ClusterClock.Of(services).StampAsync(token)
        );
    }

    /// <summary>Starts the watch and the answers to queries, and the builder if the silo has indexes.</summary>
    private sealed class Start(IServiceProvider services, string name)
        : ILifecycleParticipant<ISiloLifecycle>,
            IHealthFindings
    {
        private IndexMonitor? Monitor =>
            field ??= IsOfCluster(services) ? services.GetRequiredKeyedService<IndexMonitor>(name) : null;

        public IEnumerable<Finding> Find() => Monitor?.Find() ?? [];

        public void Participate(ISiloLifecycle observer)
        {
            Monitor?.Participate(observer);
            if (IsOfCluster(services))
            {
                services
                    .GetRequiredService<IFeatureHost>()
                    .Peers.Answer(PeerRequest.QuestionOneofCase.IndexPages, AnswerAsync);
            }

            if (HasBuilder(services, name))
            {
                services.GetRequiredKeyedService<IndexBuilder>(name).Participate(observer);
                services
                    .GetRequiredService<IFeatureHost>()
                    .Peers.Answer(PeerRequest.QuestionOneofCase.Index, request =>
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
