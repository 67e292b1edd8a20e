using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Reports at the start the mistakes that would otherwise show only when data is missing.</summary>
/// <remarks>
/// A class that can't be serialized is a warning, because it may never be used, and its writes fail. A provider that a
/// later registration has replaced stops the start, because its grains would store their states where no backup of Raft
/// has them.
/// </remarks>
internal sealed partial class ProviderCheck(
    string name,
    RaftGrainStorageOptions options,
    IOptions<RaftOptions> raft,
    IOptions<GrainTypeOptions> grains,
    PerProvider<IGrainStorage> storages,
    PerProvider<Release> releases,
    Deferred<IActivatorProvider> activators,
    Func<Type, Type?> eventSourcedClassOf,
    ILogger logger
) : ILifecycleParticipant<ISiloLifecycle>
{
    private readonly ILogger _logger = logger;

    /// <summary>
    /// Whether the provider was created. A storage that wraps it creates it, and one that replaces it does not.
    /// </summary>
    public bool IsCreated { get; set; }

    public static void Add(IServiceCollection services, string name)
    {
        services.AddPart(name, static parts => new ProviderCheck(
            parts.Name,
            parts.Options,
            parts.Shared<IOptions<RaftOptions>>(),
            parts.Shared<IOptions<GrainTypeOptions>>(),
            parts.Shared<PerProvider<IGrainStorage>>(),
            parts.Shared<PerProvider<Release>>(),
            parts.Shared<Deferred<IActivatorProvider>>(),
            grain => DeclaredStates.EventSourcedClassOf(grain, parts.Silo),
            parts.Shared<ILogger<RaftGrainStorage>>()
        ));
        services.AddWork(name, static parts => parts.Own<ProviderCheck>());
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        observer.Subscribe(nameof(ProviderCheck), ServiceLifecycleStage.ApplicationServices, CheckAsync);

    private Task CheckAsync(CancellationToken cancellationToken)
    {
        string? replaced;
        try
        {
            var storage = storages.Find(name);
            replaced = IsCreated ? null : Replaced(storage);
            if (replaced is null)
            {
                CheckClasses();
                return Task.CompletedTask;
            }
        }
        catch (Exception exception)
        {
            // The application's own code has thrown, such as the factory of a storage that this silo may never use.
            LogUnchecked(exception, name);
            return Task.CompletedTask;
        }

        // AddRaftStreams adds its storage unasked, so a later one is meant. Tests replace providers too.
        if (name is not ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME && !raft.Value.InMemory)
        {
            throw new OrleansConfigurationException(replaced);
        }

        LogReplaced(replaced);
        return Task.CompletedTask;
    }

    private string Replaced(IGrainStorage? storage) =>
        $"Raft grain storage '{name}' is not used, because a later registration of that name has replaced it with "
        + $"{storage?.GetType()}. Any states that its grains have stored are there. To keep that storage, "
        + "register it before "
        + "AddRaftStreams, and remove any AddRaftGrainStorage with this name. To use Raft, remove that registration.";

    private void CheckClasses()
    {
        var classes =
            from grain in grains.Value.Classes
            where !grain.IsAbstract
            from type in ClassesOf(grain)
            where !type.ContainsGenericParameters
            select (Grain: grain, Type: type);
        var check = typeof(ProviderCheck).GetMethod(
            nameof(CheckClass),
            BindingFlags.Instance | BindingFlags.NonPublic
        )!;
        foreach (var (grain, type) in classes.DistinctBy(static one => one.Type))
        {
            check.MakeGenericMethod(type).Invoke(this, [grain]);
        }
    }

    // An event-sourced grain stores its state or its events. Those usually have an abstract base class.
    private IEnumerable<Type> ClassesOf(Type grain)
    {
        var shown = DeclaredStates.StatesOf(grain).Where(one => one.Provider == name).Select(static one => one.Type);
        var provider = grain.GetCustomAttribute<StorageProviderAttribute>()?.ProviderName;
        return
            (provider ?? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME) == name
            && eventSourcedClassOf(grain) is { GenericTypeArguments: [var stored] }
            ? shown.Concat(
                stored.IsAbstract
                    ? stored.Assembly.GetTypes().Where(one => !one.IsAbstract && one.IsAssignableTo(stored))
                    : [stored]
            )
            : shown;
    }

    private void CheckClass<T>(Type grain)
    {
        var release = releases.Get(name);
        var writer = release.Serializers.LikelyWriter.For<T>();
        if (options.Move is not null)
        {
            // A move in refuses each write that loses a member, also one that an attribute excludes.
            var ignored = options.Move.IsOutward ? [] : release.Shapes.IgnoredIn(typeof(T));
            ignored.Except(options.TransientMembers).ToList().ForEach(member => LogUndeclared(name, member));
            release.ContractOf(writer)?.FaultsOf(typeof(T)).ToList().ForEach(fault => LogLosing(name, fault));
        }

        try
        {
            writer.Deserialize<T>(writer.Serialize(activators.Value.GetActivator<T>().Create()));
        }
        catch (Exception exception)
        {
            // Any other error may come from the empty state, which the class's own code can reject.
            var level = exception is CodecNotFoundException or NotSupportedException
                ? LogLevel.Warning
                : LogLevel.Debug;
            LogUnserializable(level, name, typeof(T), grain, SerializerId.NameOf(writer.Serializer), exception.Message);
        }
    }

    [LoggerMessage(
        EventId = 73,
        Level = LogLevel.Warning,
        Message = "The registration and the state classes of Raft grain storage '{Name}' could not be checked."
    )]
    private partial void LogUnchecked(Exception exception, string name);

    [LoggerMessage(
        EventId = 74,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}' does not store {Member}. During its move, a write in which that has a value "
            + "fails. Add the member to RaftGrainStorageOptions.TransientMembers before you start the move."
    )]
    private partial void LogUndeclared(string name, string member);

    [LoggerMessage(EventId = 70, Level = LogLevel.Warning, Message = "{Finding}")]
    private partial void LogReplaced(string finding);

    [LoggerMessage(
        EventId = 71,
        Message = "Raft grain storage '{Name}' cannot write and read back a {State}, the state of {Grain}, with "
            + "{Serializer}: {Reason} Orleans' binary serializer needs [GenerateSerializer] on the class and "
            + "on the types "
            + "of its members. To keep the class as it is, set RaftGrainStorageOptions.GrainStorageSerializer."
    )]
    private partial void LogUnserializable(
        LogLevel level,
        string name,
        Type state,
        Type grain,
        string serializer,
        string reason
    );

    [LoggerMessage(72, LogLevel.Warning, "Raft grain storage '{Name}' would refuse states during its move: {Fault}")]
    private partial void LogLosing(string name, string fault);
}
