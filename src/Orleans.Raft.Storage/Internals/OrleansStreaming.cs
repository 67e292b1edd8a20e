using System.Collections;
using System.Collections.Frozen;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization.Invocation;
using Orleans.Streaming.Diagnostics;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Everything internal to Orleans that Raft streams rely on. The call filter recognizes an agent's calls by their names
/// and reads arguments by their position, and diagnostic events are chosen by name. If a release of Orleans renamed
/// one, events could count as delivered although a subscriber has not got them, without any error. So a silo compares
/// these names and signatures with the Orleans that it runs on, and does not start if they differ.
/// </summary>
internal static class OrleansStreaming
{
    /// <summary>Delivers events: (subscription, stream, batch, the subscriber's token as the agent knows it, …).</summary>
    public const string Deliver = "DeliverBatch";

    /// <summary>Asks a subscriber for its token: (subscription, …).</summary>
    public const string AskForToken = "GetSequenceToken";

    /// <summary>Registers an agent for a stream, and returns the stream's subscriptions: (stream, …).</summary>
    public const string Register = "RegisterProducer";

    private const string Consumer = "Orleans.Streams.IStreamConsumerExtension";
    private const string Handshake = "Orleans.Streams.StreamHandshakeToken";
    private const string CreateHandshake = "CreateDeliveyToken";
    private const string Marker = "Orleans.Streams.SubscriptionMarker";
    private const string IsImplicitName = "IsImplicitSubscription";
    private const string Runtime = "Orleans.Streams.IStreamProviderRuntime";
    private const string PubSub = "PubSub";
    private const string Invoker = "Orleans.Runtime.OutgoingCallInvoker`1";
    private const string RequestField = "request";
    private const string State = "Orleans.Streams.PubSubGrainState";
    private const string Publisher = "Orleans.Streams.PubSubPublisherState";
    private const string Agent = "Orleans.Streams.PersistentStreamPullingAgent";
    private const string AgentPubSub = "pubSub";
    private const string AgentStreams = "pubSubCache";
    private const string AddSubscriberName = "AddSubscriber";
    private const string ImplicitTable = "Orleans.Streams.ImplicitStreamSubscriberTable";
    private const string MakeSubscription = "MakeSubscriptionGuid";
    private const string Rendezvous = "pubsubrendezvous";
    private const BindingFlags Any =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    private static readonly (string Type, string Method, string Parameters)[] Methods =
    [
        (Consumer, Deliver, "GuidId, QualifiedStreamId, IBatchContainer, StreamHandshakeToken, CancellationToken"),
        (Consumer, AskForToken, "GuidId, CancellationToken"),
        (
            "Orleans.Streams.IPubSubRendezvousGrain",
            Register,
            "QualifiedStreamId, GrainId, MembershipVersion, CancellationToken"
        ),
        (Handshake, CreateHandshake, "StreamSequenceToken"),
        (Marker, IsImplicitName, "Guid"),
        (Runtime, PubSub, "StreamPubSubType"),
        (Agent, AddSubscriberName, "GuidId, QualifiedStreamId, GrainId, String, CancellationToken"),
        (ImplicitTable, MakeSubscription, "GrainType, QualifiedStreamId"),
    ];

    private static readonly (string Type, string Member)[] Members =
    [
        (State, "Producers"),
        (State, "Consumers"),
        (Publisher, "Stream"),
        (Publisher, "Producer"),
    ];

    private static readonly (string Type, string Field, Type Holds)[] Fields =
    [
        (Invoker, RequestField, typeof(IInvokable)),
        (Agent, AgentPubSub, typeof(IStreamPubSub)),
        (Agent, AgentStreams, typeof(IDictionary)),
    ];

    private static readonly Lazy<FieldInfo> Request = new(static () =>
        Find(Invoker)!.MakeGenericType(Find(Handshake)!).GetField(RequestField, Any)!
    );

    /// <summary>The diagnostic events that the provider takes.</summary>
    public static FrozenSet<string> Events { get; } =
    [
        nameof(StreamingEvents.SubscriptionRegistered),
        nameof(StreamingEvents.SubscriptionAdded),
        nameof(StreamingEvents.SubscriptionAttached),
        nameof(StreamingEvents.SubscriptionRemoved),
        nameof(StreamingEvents.PullingAgentStreamRegistered),
        nameof(StreamingEvents.PullingAgentStopped),
        nameof(StreamingEvents.StreamInactive),
    ];

    /// <summary>Finds a type of the loaded Orleans by its full name.</summary>
    public static Type? Find(string name) =>
        typeof(IStreamPubSub).Assembly.GetType(name) ?? typeof(IClusterClient).Assembly.GetType(name);

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) => Compare(Find);

    /// <summary>The answer to a delivery with which an agent continues after an event.</summary>
    public static object ContinueAfter(StreamSequenceToken token) => Call(Handshake, CreateHandshake, null, token);

    public static bool IsImplicit(Guid subscription) => (bool)Call(Marker, IsImplicitName, null, subscription);

    /// <summary>Makes a call that a subscriber answers in its turn, and that changes nothing.</summary>
    public static Task AskAsync(object subscriber, GuidId subscription) =>
        (Task)Call(Consumer, AskForToken, subscriber, subscription, CancellationToken.None);

    /// <summary>Where the agents of a provider register, and look up subscriptions.</summary>
    public static IStreamPubSub PubSubOf(IServiceProvider services, string provider)
    {
        var kind = services.GetRequiredService<IOptionsMonitor<StreamPubSubOptions>>().Get(provider).PubSubType;
        return (IStreamPubSub)Call(Runtime, PubSub, services.GetRequiredService(Find(Runtime)!), kind);
    }

    /// <summary>The id of a grain type's implicit subscription to a stream. No silo needs to have that type.</summary>
    public static GuidId ImplicitSubscriptionOf(IServiceProvider services, GrainType type, QualifiedStreamId stream) =>
        GuidId.GetGuidId(
            (Guid)Call(ImplicitTable, MakeSubscription, services.GetRequiredService(Find(ImplicitTable)!), type, stream)
        );

    /// <summary>Lets an agent look up subscriptions elsewhere.</summary>
    public static void SetPubSub(IGrainContext agent, IStreamPubSub pubSub) =>
        Find(Agent)!.GetField(AgentPubSub, Any)!.SetValue(agent, pubSub);

    /// <summary>The streams whose subscribers an agent has looked up.</summary>
    public static QualifiedStreamId[] StreamsOf(IGrainContext agent) =>
        [.. ((IDictionary)Find(Agent)!.GetField(AgentStreams, Any)!.GetValue(agent)!).Keys.Cast<QualifiedStreamId>()];

    /// <summary>Tells an agent of a new subscription, which begins with the next entry that the agent reads.</summary>
    public static void AddSubscriber(IGrainContext agent, PubSubSubscriptionState one) =>
        Call(
            Agent,
            AddSubscriberName,
            agent,
            one.SubscriptionId,
            one.Stream,
            one.Consumer,
            null,
            CancellationToken.None
        );

    /// <summary>Lets a delivery that has not been sent yet send another request.</summary>
    public static void Replace(IOutgoingGrainCallContext delivery, IInvokable request) =>
        Request.Value.SetValue(delivery, request);

    /// <summary>The agents in the state of a stream without explicit subscriptions; none for any other state.</summary>
    public static IEnumerable<(QualifiedStreamId Stream, GrainId Agent)> AgentsOf(RaftStateRecord record) =>
        StateOf(record) is not { } state || Get<IEnumerable<object>>(state, "Consumers").Any()
            ? []
            : Get<IEnumerable<object>>(state, "Producers")
                .Select(static one => (Get<QualifiedStreamId>(one, "Stream"), Get<GrainId>(one, "Producer")));

    /// <summary>The explicit subscriptions in the state of a stream; none for any other state.</summary>
    public static IEnumerable<PubSubSubscriptionState> SubscriptionsOf(RaftStateRecord record) =>
        StateOf(record) is { } state ? Get<IEnumerable<PubSubSubscriptionState>>(state, "Consumers") : [];

    private static object? StateOf(RaftStateRecord record) =>
        record.GrainId.Type.ToString() != Rendezvous
            ? null
            : typeof(RaftStateRecord)
                .GetMethod(nameof(RaftStateRecord.GetState))!
                .MakeGenericMethod(Find(State)!)
                .Invoke(record, BindingFlags.DoNotWrapExceptions, null, null, null);

    private static T Get<T>(object target, string name) =>
        (T)(target.GetType().GetField(name)?.GetValue(target) ?? target.GetType().GetProperty(name)!.GetValue(target))!;

    private static object Call(string type, string method, object? target, params object?[] arguments) =>
        Find(type)!.GetMethod(method, Any)!.Invoke(target, BindingFlags.DoNotWrapExceptions, null, arguments, null)!;

    /// <summary>Compares the names and signatures with the types that a function finds by their full names.</summary>
    public static IEnumerable<string> Compare(Func<string, Type?> find)
    {
        foreach (var (type, name, parameters) in Methods)
        {
            var found = find(type)?.GetMethods(Any).Where(method => method.Name == name).ToArray();
            if (
                found is not [var only]
                || string.Join(", ", only.GetParameters().Select(static one => one.ParameterType.Name)) != parameters
            )
            {
                yield return $"{type} lacks {name}({parameters}), or has overloads of it";
            }
        }

        foreach (
            var (type, name) in Members.Where(one =>
                find(one.Type)?.GetMember(one.Member) is not [FieldInfo or PropertyInfo]
            )
        )
        {
            yield return $"{type} lacks {name}";
        }

        foreach (
            var (type, name, _) in Fields.Where(one =>
                !one.Holds.IsAssignableFrom(find(one.Type)?.GetField(one.Field, Any)?.FieldType)
            )
        )
        {
            yield return $"{type} lacks the field {name}";
        }

        // Orleans raises each event in a method that is named after it.
        var events = find(typeof(StreamingEvents).FullName!);
        foreach (var name in Events.Where(name => events?.GetMember($"Emit{name}", Any) is not [_, ..]).Order())
        {
            yield return $"{nameof(StreamingEvents)} does not raise {name}";
        }
    }
}
