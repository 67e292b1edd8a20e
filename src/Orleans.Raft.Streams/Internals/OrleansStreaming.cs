using System.Collections;
using System.Collections.Frozen;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization.Invocation;
using Orleans.Streaming.Diagnostics;
using Orleans.Streams;
using Orleans.Streams.Filtering;

namespace Orleans.Raft;

/// <summary>
/// Everything internal to Orleans that Raft streams rely on. The call filter recognizes an agent's calls by their names
/// and reads arguments by their position, and diagnostic events are chosen by name. If a release of Orleans renamed
/// one, events could count as delivered although a subscriber has not got them, without any error. So a silo compares
/// these names and signatures with the Orleans that it runs on, and does not start if they differ. Orleans 10.4
/// has appended parameters to some methods. Those are known here, and get their default values.
/// </summary>
internal static class OrleansStreaming
{
    /// <summary>
    /// Delivers events: (subscription, stream, batch, the subscriber's token as the agent knows it, …).
    /// </summary>
    public const string Deliver = "DeliverBatch";

    /// <summary>Asks a subscriber for its token: (subscription, …).</summary>
    public const string AskForToken = "GetSequenceToken";

    /// <summary>Registers an agent for a stream, and returns the stream's subscriptions: (stream, …).</summary>
    public const string Register = "RegisterProducer";

    /// <summary>The class of the grain that keeps a stream's subscriptions, and the name of its state.</summary>
    public const string RendezvousClass = "PubSubRendezvousGrain";

    /// <summary>The class of that state.</summary>
    public const string State = "Orleans.Streams.PubSubGrainState";

    private const string Consumer = "Orleans.Streams.IStreamConsumerExtension";
    private const string Handshake = "Orleans.Streams.StreamHandshakeToken";
    private const string CreateHandshake = "CreateDeliveyToken";
    private const string HandshakeToken = "Token";
    private const string Marker = "Orleans.Streams.SubscriptionMarker";
    private const string IsImplicitName = "IsImplicitSubscription";
    private const string Runtime = "Orleans.Streams.IStreamProviderRuntime";
    private const string PubSub = "PubSub";
    private const string Invoker = "Orleans.Runtime.OutgoingCallInvoker`1";
    private const string RequestField = "request";
    private const string Publisher = "Orleans.Streams.PubSubPublisherState";
    private const string Agent = "Orleans.Streams.PersistentStreamPullingAgent";
    private const string AgentPubSub = "pubSub";
    private const string AgentLogger = "logger";
    private const string AgentFilter = "streamFilter";
    private const string AgentStreams = "pubSubCache";
    private const string AddSubscriberName = "AddSubscriber";
    private const string ImplicitTable = "Orleans.Streams.ImplicitStreamSubscriberTable";
    private const string MakeSubscription = "MakeSubscriptionGuid";
    private const string Rendezvous = "pubsubrendezvous";
    private const BindingFlags Any =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    private static readonly (string Type, string Method, string Parameters)[] Methods =
    [
        (Consumer, Deliver, "GuidId, QualifiedStreamId, IBatchContainer, StreamHandshakeToken"),
        (Consumer, AskForToken, "GuidId"),
        ("Orleans.Streams.IPubSubRendezvousGrain", Register, "QualifiedStreamId, GrainId"),
        (Handshake, CreateHandshake, "StreamSequenceToken"),
        (Marker, IsImplicitName, "Guid"),
        (Runtime, PubSub, "StreamPubSubType"),
        (Agent, AddSubscriberName, "GuidId, QualifiedStreamId, GrainId, String"),
        (ImplicitTable, MakeSubscription, "GrainType, QualifiedStreamId"),
    ];

    private static readonly string[] Appended = ["", ", CancellationToken", ", MembershipVersion, CancellationToken"];

    private static readonly (string Type, string Member)[] Members =
    [
        (Handshake, HandshakeToken),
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

    /// <summary>
    /// The token in a subscriber's answer, and whether the subscriber has that event already. It has if the event was
    /// delivered, or if an implicit subscriber resumes from it. An explicit subscriber asks for that event too.
    /// </summary>
    public static (StreamSequenceToken? Token, bool HasEvent) ReadAnswer(object answer, Guid subscription) =>
        Get<StreamSequenceToken?>(answer, HandshakeToken) is { } token
            ? (token, IsImplicit(subscription) || answer.GetType() == ContinueAfter(token).GetType())
            : (null, false);

    public static bool IsImplicit(Guid subscription) => (bool)Call(Marker, IsImplicitName, null, subscription);

    /// <summary>Makes a call that a subscriber answers in its turn, and that changes nothing.</summary>
    public static Task AskAsync(object subscriber, GuidId subscription) =>
        (Task)Call(Consumer, AskForToken, subscriber, subscription);

    /// <summary>Where the agents of a provider register, and look up subscriptions.</summary>
    public static IStreamPubSub PubSubOf(IServiceProvider services, string provider) =>
        PubSubOf(services, KindOf(services, provider));

    /// <summary>The part of that which has the explicit subscriptions; null if the provider has none.</summary>
    public static IStreamPubSub? ExplicitPubSubOf(IServiceProvider services, string provider) =>
        KindOf(services, provider) is StreamPubSubType.ImplicitOnly
            ? null
            : PubSubOf(services, StreamPubSubType.ExplicitGrainBasedOnly);

    /// <summary>
    /// Makes a delivery that has not been sent to another grain instead, and returns that grain's answer.
    /// </summary>
    public static async Task<object?> ForwardAsync(IOutgoingGrainCallContext delivery, IAddressable subscriber)
    {
        var arguments = Enumerable.Range(0, delivery.Request.GetArgumentCount()).Select(delivery.Request.GetArgument);
        var sending = (Task)Call(Consumer, Deliver, subscriber.AsReference(Find(Consumer)!), [.. arguments]);
        await sending;
        return Get<object?>(sending, nameof(Task<>.Result));
    }

    /// <summary>
    /// Replaces an agent's logger. Nothing but the size of the log depends on it, so an Orleans may lack the field.
    /// </summary>
    public static void WrapLogger(IGrainContext agent, Func<ILogger, ILogger> wrap) => Wrap(agent, AgentLogger, wrap);

    /// <summary>
    /// The same for its stream filter. Without the field, a batch for which the filter throws is delivered.
    /// </summary>
    public static void WrapFilter(IGrainContext agent, Func<IStreamFilter, IStreamFilter> wrap) =>
        Wrap(agent, AgentFilter, wrap);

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
        Call(Agent, AddSubscriberName, agent, one.SubscriptionId, one.Stream, one.Consumer, null);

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

    private static void Wrap<T>(IGrainContext agent, string name, Func<T, T> wrap)
    {
        if (Find(Agent)!.GetField(name, Any) is { } field && field.FieldType == typeof(T))
        {
            field.SetValue(agent, wrap((T)field.GetValue(agent)!));
        }
    }

    private static StreamPubSubType KindOf(IServiceProvider services, string provider) =>
        services.GetRequiredService<IOptionsMonitor<StreamPubSubOptions>>().Get(provider).PubSubType;

    private static IStreamPubSub PubSubOf(IServiceProvider services, StreamPubSubType kind) =>
        (IStreamPubSub)Call(Runtime, PubSub, services.GetRequiredService(Find(Runtime)!), kind);

    private static object? StateOf(RaftStateRecord record) =>
        record.GrainId.Type.ToString() != Rendezvous
            ? null
            : typeof(RaftStateRecord)
                .GetMethod(nameof(RaftStateRecord.GetState))!
                .MakeGenericMethod(Find(State)!)
                .Invoke(record, BindingFlags.DoNotWrapExceptions, null, null, null);

    private static T Get<T>(object target, string name) =>
        (T)(target.GetType().GetField(name)?.GetValue(target) ?? target.GetType().GetProperty(name)!.GetValue(target))!;

    // Reflection passes the default of a value type for null.
    private static object Call(string type, string name, object? target, params object?[] arguments)
    {
        var method = Find(type)!.GetMethod(name, Any)!;
        Array.Resize(ref arguments, method.GetParameters().Length);
        return method.Invoke(target, BindingFlags.DoNotWrapExceptions, null, arguments, null)!;
    }

    private static string ParametersOf(MethodInfo method) =>
        string.Join(", ", method.GetParameters().Select(static one => one.ParameterType.Name));

    /// <summary>Compares the names and signatures with the types that a function finds by their full names.</summary>
    public static IEnumerable<string> Compare(Func<string, Type?> find)
    {
        foreach (var (type, name, parameters) in Methods)
        {
            var found = find(type)?.GetMethods(Any).Where(method => method.Name == name).ToArray();
            if (found is not [var only] || !Appended.Any(more => ParametersOf(only) == parameters + more))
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
