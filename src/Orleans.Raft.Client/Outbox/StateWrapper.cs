using System.Collections.Concurrent;
using System.Reflection;
using Orleans.Storage;

namespace Orleans.Raft;

/// <summary>
/// Says that Orleans stores a state inside a class of its own, and takes the state out of that. The stored bytes do not
/// name that class, so a serializer that reads them as the grain's class can return wrong values without an error.
/// Orleans' classes are found by name, because a client need not have their packages.
/// </summary>
/// <param name="State">The name of the class that the grain declares.</param>
/// <param name="Event">The name of the class of its events; null for a transactional state.</param>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.StateWrapper")]
internal sealed record StateWrapper([property: Id(0)] string State, [property: Id(1)] string? Event)
{
    /// <summary>
    /// The sequence number of a transactional state without a value. Orleans begins with 0, but so does a record that
    /// was imported.
    /// </summary>
    public const long NoValue = -1;

    private static readonly Form Transactional = new("Transactions", "TransactionalStateRecord", "CommittedState");
    private static readonly Form View = new("EventSourcing", "StateStorage.GrainStateWithMetaData", "State");
    private static readonly Form Log = new("EventSourcing", "LogStorage.LogStateWithMetaData", "Log");

    /// <summary>Whether the events are stored instead of the state; null if that is not known.</summary>
    [Id(2)]
    public bool? IsLog { get; init; }

    /// <summary>The class in which Orleans stores a value of a class; null if it stores no value of that class.</summary>
    /// <exception cref="InvalidOperationException">This process lacks Orleans' package with that class.</exception>
    public Type? StoredClassOf(Type asked) => ReaderOf(asked)?.Stored;

    /// <summary>Reads a payload as the class inside it, as the stored class, or as any other, such as a tree of JSON.</summary>
    /// <exception cref="InvalidOperationException">The payload does not have the class that the grain declares.</exception>
    public T? Read<T>(IGrainStorageSerializer serializer, BinaryData payload, GrainId grain, string stateName)
    {
        if (ReaderOf(typeof(T)) is { } reader)
        {
            return (T?)reader.Read(serializer, payload);
        }

        RequireReadableAs(typeof(T), grain, stateName);
        return serializer.Deserialize<T>(payload);
    }

    /// <summary>Refuses the grain's own class, for a caller that needs the state as it is stored.</summary>
    /// <exception cref="InvalidOperationException">It is that class.</exception>
    public void RequireReadableAs(Type asked, GrainId grain, string stateName)
    {
        if (asked.Name != State)
        {
            return;
        }

        var reason = (Event, IsLog) switch
        {
            (null, _) => $"it is transactional. Use the type TransactionalStateRecord<{State}>.",
            (_, true) => $"LogStorage keeps only its events. Use the type List<{Event}>.",
            _ => $"it is event-sourced. With StateStorage, use the type GrainStateWithMetaData<{State}>.",
        };
        throw new InvalidOperationException(
            $"The state '{stateName}' of grain {grain} is not stored as a {State}, because {reason}"
        );
    }

    private Reader? ReaderOf(Type asked)
    {
        if (asked.Name == State && (Event is null || IsLog is false))
        {
            return (Event is null ? Transactional : View).ReaderOf(asked);
        }

        var isList = asked.IsConstructedGenericType && asked.GetGenericTypeDefinition() == typeof(List<>);
        if (isList && IsLog is not false && asked.GenericTypeArguments[0].Name == Event)
        {
            return Log.ReaderOf(asked.GenericTypeArguments[0]);
        }

        return null;
    }

    /// <summary>One of Orleans' generic classes, and its member with the application's data.</summary>
    private sealed class Form(string package, string name, string content)
    {
        private readonly ConcurrentDictionary<Type, Reader> _readers = new();

        public Reader ReaderOf(Type argument) =>
            _readers.GetOrAdd(argument, static (argument, form) => form.Create(argument), this);

        private Reader Create(Type argument)
        {
            var open = Type.GetType($"Orleans.{package}.{name}`1, Orleans.{package}")
                ?? throw new InvalidOperationException(
                    $"This state can't be read without Orleans' own class for it. Add the package "
                        + $"Microsoft.Orleans.{package}."
                );
            return new(open.MakeGenericType(argument), content);
        }
    }

    private sealed class Reader(Type stored, string content)
    {
        private readonly PropertyInfo _content = stored.GetProperty(content)!;
        private readonly PropertyInfo? _sequence = stored.GetProperty("CommittedSequenceId");
        private readonly MethodInvoker _deserialize = MethodInvoker.Create(
            typeof(IGrainStorageSerializer)
                .GetMethod(nameof(IGrainStorageSerializer.Deserialize))!
                .MakeGenericMethod(stored)
        );

        public Type Stored => stored;

        public object? Read(IGrainStorageSerializer serializer, BinaryData payload)
        {
            var whole = _deserialize.Invoke(serializer, payload);
            return whole is null || _sequence?.GetValue(whole) is NoValue ? null : _content.GetValue(whole);
        }
    }
}
