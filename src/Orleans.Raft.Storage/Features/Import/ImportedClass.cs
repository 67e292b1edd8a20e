using System.Reflection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

/// <summary>
/// The class that a provider gets for a state. For a transactional or event-sourced state it is one of Orleans, which
/// has the application's data in one of its members.
/// </summary>
internal abstract class ImportedClass(string stateName, string provider)
{
    public string StateName => stateName;

    public string Provider => provider;

    public abstract Type Type { get; }

    /// <summary>That member; null for a plain state.</summary>
    public PropertyInfo? Content => field ??= ContentOf(Type);

    /// <summary>The <see cref="Content"/> of a class that a provider gets.</summary>
    public static PropertyInfo? ContentOf(Type type) =>
        DeclaredStates.KindOfStored(type) is StateKind.Persistent
            ? null
            : type.GetProperty("CommittedState") ?? type.GetProperty("State") ?? type.GetProperty("Log");

    /// <summary>
    /// The states that the class of a grain type shows, for any provider; none if this silo lacks it.
    /// </summary>
    public static ImportedClass[] AllOf(GrainType type, IServiceProvider services) =>
        new GrainKeys(services).ClassOf($"{type}") is { ContainsGenericParameters: false } grain
            ?
            [
                .. StateTypeResolver
                    .StatesOf(grain, services)
                    .Distinct()
                    .Select(static one => Of(one.Type, one.Name, one.Provider)),
            ]
            : [];

    public static ImportedClass Of(Type type, string stateName, string provider) =>
        (ImportedClass)Activator.CreateInstance(typeof(Typed<>).MakeGenericType(type), stateName, provider)!;

    /// <summary>Throws whatever the serializer throws.</summary>
    public abstract object? Read(StateSerializer serializer, ReadOnlyMemory<byte> payload);

    /// <summary>
    /// Serializes an object of this class or of its <see cref="Content"/>, and checks that no value is lost.
    /// </summary>
    /// <remarks>Throws whatever the serializer throws.</remarks>
    public abstract RaftStateRecord Write(GrainId grain, object? state, StateSerializer writer, IClassGuard guard);

    private sealed class Typed<T>(string stateName, string provider) : ImportedClass(stateName, provider)
    {
        public override Type Type => typeof(T);

        public override object? Read(StateSerializer serializer, ReadOnlyMemory<byte> payload) =>
            serializer.Deserialize<T>(new BinaryData(payload));

        public override RaftStateRecord Write(GrainId grain, object? state, StateSerializer writer, IClassGuard guard)
        {
            var stored = state is T own ? own : Wrap(state);
            writer = writer.For<T>();
            var payload = writer.Serialize(stored);
            guard.CheckValues(new(grain, StateName), stored, writer, payload);
            return new(grain, StateName, writer.SerializerId, payload.ToMemory());
        }

        private T Wrap(object? state)
        {
            if (Content is not { } content || !content.PropertyType.IsInstanceOfType(state))
            {
                throw new RaftException(
                    $"The grain's state is a {Content?.PropertyType ?? Type}, and the row has "
                        + $"{(state is null ? "null" : $"a {state.GetType()}")}."
                );
            }

            var wrapper = Activator.CreateInstance<T>();
            content.SetValue(wrapper, state);
            return wrapper;
        }
    }
}
