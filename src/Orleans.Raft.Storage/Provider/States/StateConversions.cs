using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Orleans.Raft.Storage.States;

/// <summary>A declared conversion from an earlier version of a state class.</summary>
internal sealed record StateConversion(Type From, Type To, Func<object, object?> Convert, Func<object, object?>? Back);

/// <summary>
/// Converts states between the versions of their class. A stored state has its version in its serializer id, so a
/// release that lacks that version fails to read the state, and never takes it for another.
/// </summary>
internal sealed class StateConversions(IReadOnlyList<StateConversion> declared)
{
    public static StateConversions None { get; } = new([]);

    /// <summary>
    /// The class that a provider gets for an earlier version; null if no conversion leads from there.
    /// </summary>
    public Type? ClassOf(Type stored, int version)
    {
        if (version == StateVersions.Of(stored))
        {
            return stored;
        }

        return StepTo(stored) is { } step ? ClassOf(Earlier(stored, step), version) : null;
    }

    /// <summary>The versions that can be read as a class, its own first.</summary>
    public IEnumerable<int> VersionsOf(Type stored) =>
        [StateVersions.Of(stored), .. StepTo(stored) is { } step ? VersionsOf(Earlier(stored, step)) : []];

    /// <summary>The version as which a class is written.</summary>
    public int WrittenVersionOf(Type stored) =>
        StepTo(stored) is { Back: not null } step ? WrittenVersionOf(Earlier(stored, step)) : StateVersions.Of(stored);

    /// <summary>Converts a state of an earlier version.</summary>
    public object? Up(object? state, int version, Type stored) =>
        StateVersions.Of(stored) != version && StepTo(stored) is { } step
            ? Map(Up(state, version, Earlier(stored, step)), Earlier(stored, step), stored, step.From, step.Convert)
            : state;

    /// <summary>Converts a state to an earlier version.</summary>
    public object? Down(object? state, int version, Type stored) =>
        StateVersions.Of(stored) != version && StepTo(stored) is { } step
            ? Down(
                Map(
                    state,
                    stored,
                    Earlier(stored, step),
                    step.To,
                    step.Back ?? throw new RaftException($"{step.To} has no conversion back to {step.From}.")
                ),
                version,
                Earlier(stored, step)
            )
            : state;

    private static Type Earlier(Type stored, StateConversion step) =>
        stored == step.To ? step.From : stored.GetGenericTypeDefinition().MakeGenericType(step.From);

    // The classes in which Orleans stores a transactional or event-sourced state are copied field by field.
    private static object? Map(object? value, Type from, Type to, Type state, Func<object, object?> convert)
    {
        if (value is null || from == to)
        {
            return value;
        }

        if (from == state)
        {
            return convert(value);
        }

        if (value is IEnumerable elements)
        {
            var list = (IList)Activator.CreateInstance(typeof(List<>).MakeGenericType(to.GenericTypeArguments))!;
            foreach (var element in elements)
            {
                list.Add(Map(element, from.GenericTypeArguments[0], to.GenericTypeArguments[0], state, convert));
            }

            return list;
        }

        var copy = RuntimeHelpers.GetUninitializedObject(to);
        foreach (var field in from.GetFields(StateComparison.Own))
        {
            var target = (FieldInfo)to.GetMemberWithSameMetadataDefinitionAs(field);
            target.SetValue(copy, Map(field.GetValue(value), field.FieldType, target.FieldType, state, convert));
        }

        return copy;
    }

    private StateConversion? StepTo(Type stored) =>
        declared.Count == 0 ? null : declared.FirstOrDefault(one => one.To == StateVersions.ClassIn(stored));
}
