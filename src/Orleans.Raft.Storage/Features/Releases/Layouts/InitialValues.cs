using System.Collections;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// The values that a class's constructor gives its members. A member keeps that value if a payload lacks it.
/// </summary>
/// <param name="type">The class.</param>
/// <param name="store">Serializes a value of a type; null if that fails.</param>
/// <param name="argumentsOf">What the serializer gives a constructor; null if it does not call it.</param>
internal sealed class InitialValues(
    Type type,
    Func<Type, object, StoredValue?> store,
    Func<ConstructorInfo, object?[]?> argumentsOf
)
{
    private static readonly string[] Sources =
    [
        "Random",
        "RandomNumberGenerator",
        "Stopwatch",
        "Environment",
        "TimeProvider",
    ];

    private readonly object? _first = Create(type, argumentsOf);
    private readonly object? _second = Create(type, argumentsOf);

    /// <summary>The names of the members whose initial values come from the clock or from chance.</summary>
    /// <remarks>Two objects that are created in a row have the same day, so the code is asked.</remarks>
    public HashSet<string> Varying => field ??= [.. FindVarying()];

    /// <inheritdoc cref="MemberLayout.Initial"/>
    public string? Of(StoredMember member)
    {
        if (ValueOf(member, _first) is not { } value || IsDefault(value, member.Type))
        {
            return null;
        }

        var content = store(member.Type, value)?.Content;
        if (Varying.Contains(member.Info.Name.TrimStart('<').Split('>')[0]))
        {
            return MemberLayout.Varies;
        }

        if (content is "" || IsAsConstructed(member.Type, value, content))
        {
            return MemberLayout.New;
        }

        var other = content is null ? null : ValueOf(member, _second);
        var isConstant = other is not null && content == store(member.Type, other)?.Content;
        return isConstant ? content : MemberLayout.Varies;
    }

    public static bool IsDefault(object? value, Type declared) =>
        value is null
        || (
            value is ValueType
            && Nullable.GetUnderlyingType(declared) is null
            && declared.IsValueType
            && value.Equals(RuntimeHelpers.GetUninitializedObject(declared))
        );

    private static ConstructorInfo? ConstructorOf(Type type) =>
        type.GetConstructors(StateComparison.Own)
            .Where(one => !one.GetParameters().Any(parameter => parameter.ParameterType == type))
            .MinBy(static one => one.GetParameters().Length);

    private static object? Create(Type type, Func<ConstructorInfo, object?[]?> argumentsOf)
    {
        try
        {
            return
                type.IsAbstract
                || StateShapes.OwnsResources(type)
                || ConstructorOf(type) is not { } constructor
                || argumentsOf(constructor) is not { } arguments
                ? null
                : constructor.Invoke(arguments);
        }
        catch (TargetInvocationException)
        {
            // It rejects missing arguments, so no member can keep an initial value unnoticed.
            return null;
        }
    }

    private static object? ValueOf(StoredMember member, object? owner)
    {
        if (owner is null)
        {
            return null;
        }

        try
        {
            return member.Info is FieldInfo field ? field.GetValue(owner) : ((PropertyInfo)member.Info).GetValue(owner);
        }
        catch (TargetInvocationException)
        {
            // The getter needs a value first.
            return null;
        }
    }

    /// <summary>Whether an instruction asks the clock, chance or the environment.</summary>
    public static bool IsSource(Instruction instruction) =>
        instruction.Operand is MethodBase { DeclaringType: { } owner } method
        && (
            Sources.Contains(owner.Name)
            || method.Name is "get_Now" or "get_UtcNow" or "get_Today" or "NewGuid" or "CreateVersion7"
        );

    // What a nested class begins with is part of its own layout.
    private bool IsAsConstructed(Type declared, object value, string? content) =>
        value is not (IEnumerable or Enum)
        && StateComparison.IsOfApplication(value.GetType())
        && Create(value.GetType(), argumentsOf) is { } created
        && store(declared, created)?.Content == content;

    // An initializer is the run of instructions that ends by setting its member.
    private IEnumerable<string> FindVarying()
    {
        for (var next = type; next is not null && StateComparison.IsOfApplication(next); next = next.BaseType)
        {
            var varies = false;
            foreach (var instruction in ConstructorOf(next) is { } constructor ? MethodCode.Of(constructor) : [])
            {
                var member = instruction switch
                {
                    { Operand: FieldInfo field } when instruction.Code == OpCodes.Stfld => StateComparison.NameOf(
                        field
                    ),
                    { Operand: MethodInfo { Name: ['s', 'e', 't', '_', .. var name] } setter }
                        when type.IsAssignableTo(setter.DeclaringType) => name,
                    _ => null,
                };
                if (member is not null && varies)
                {
                    yield return member;
                }

                varies =
                    member is null
                    && (
                        varies
                        || IsSource(instruction)
                        || (
                            instruction.Operand is MethodBase { DeclaringType: { } owner } called
                            && (owner != next.BaseType || called is not ConstructorInfo)
                            && StateComparison.IsOfApplication(owner)
                            && MethodCode.Reached(called).Any(IsSource)
                        )
                    );
            }
        }
    }
}
