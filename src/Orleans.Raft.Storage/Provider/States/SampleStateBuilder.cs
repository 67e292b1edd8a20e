using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Orleans.Raft.Storage.States;

/// <summary>Makes up a state in which the members have other values than their defaults, so that the loss of one shows.</summary>
/// <remarks>
/// It sets the fields of objects that it has created itself, and of no others. A member whose values it can't make up, such
/// as an interface, keeps what the constructor gave it. So a sample may miss a loss, but shows none that is not there.
/// </remarks>
internal sealed class SampleStateBuilder
{
    private const int MaxObjects = 1000;

    private static readonly Dictionary<Type, object[]> Values = new object[][]
    {
        ["one", "other"],
        [true, false],
        [new Guid(1, 0, 0, new byte[8]), new Guid(2, 0, 0, new byte[8])],
        [DateTime.UnixEpoch],
        [DateTimeOffset.UnixEpoch],
        [TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2)],
        [new DateOnly(1970, 1, 1)],
        [new TimeOnly(1, 0)],
        ['a', 'b'],
    }.ToDictionary(static values => values[0].GetType());

    private readonly HashSet<Type> _open = [];
    private int _objects;

    /// <summary>The members whose attributes say that they are not stored, as <see cref="StateComparison"/> names them.</summary>
    public HashSet<string> Ignored { get; } = [];

    /// <summary>A value of a type; null if it can't make one up.</summary>
    /// <param name="type">The type.</param>
    /// <param name="former">The value to differ from.</param>
    public object? Create(Type type, object? former = null)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        var choices =
            type.IsEnum ? Enum.GetValues(type).Cast<object>().Reverse()
            : Type.GetTypeCode(type) is >= TypeCode.SByte and <= TypeCode.Decimal
                ? Enumerable.Range(1, 2).Select(one => Convert.ChangeType(one, type, provider: null))
            : Values.GetValueOrDefault(type);
        if (choices is not null)
        {
            return choices.FirstOrDefault(one => !one.Equals(former));
        }

        // A class that contains itself ends there.
        if (++_objects > MaxObjects || !_open.Add(type))
        {
            return null;
        }

        var created = type.IsAssignableTo(typeof(IEnumerable)) ? CreateCollection(type, former) : CreateObject(type);
        _open.Remove(type);
        return created;
    }

    public static bool IsIgnored(FieldInfo field) =>
        field
            .GetCustomAttributes()
            .Concat(
                field
                    .DeclaringType!.GetProperties(StateComparison.Own)
                    .Where(property => field.Name == $"<{property.Name}>k__BackingField")
                    .SelectMany(static property => property.GetCustomAttributes())
            )
            .Any(static one =>
                one.GetType().Name
                    is nameof(NonSerializedAttribute)
                        or "JsonIgnoreAttribute"
                        or "IgnoreDataMemberAttribute"
            );

    private object? CreateCollection(Type type, object? former)
    {
        if (type.IsSZArray && Create(type.GetElementType()!) is { } element)
        {
            var array = Array.CreateInstanceFromArrayType(type, 1);
            array.SetValue(element, 0);
            return array;
        }

        // A serializer that fills the constructor's collection keeps its comparer, which a new one would lack.
        Type[] kinds = type.GenericTypeArguments.Length switch
        {
            _ when former is not null && StateComparison.ComparerOf(former) is not null => [],
            1 => [typeof(List<>), typeof(HashSet<>)],
            2 => [typeof(Dictionary<,>)],
            _ => [],
        };
        var fitting = kinds
            .Select(kind => kind.MakeGenericType(type.GenericTypeArguments))
            .FirstOrDefault(type.IsAssignableFrom);
        if (
            fitting is null
            || Array.ConvertAll(type.GenericTypeArguments, one => Create(one)) is var item && item.Contains(null)
        )
        {
            return null;
        }

        var collection = Activator.CreateInstance(fitting);
        fitting.GetMethod(nameof(IList.Add))!.Invoke(collection, item);
        return collection;
    }

    // The finalizer of an object with made-up members could throw, which would end the process.
    public static bool OwnsResources(Type type) =>
        type.IsAssignableTo(typeof(IDisposable))
        || type.IsAssignableTo(typeof(IAsyncDisposable))
        || (
            type.GetMethod(
                "Finalize",
                StateComparison.Own & ~System.Reflection.BindingFlags.DeclaredOnly,
                []
            )?.DeclaringType
                is { } owner
            && owner != typeof(object)
        );

    private object? CreateObject(Type type)
    {
        if (
            type.IsAbstract
            || type.IsPointer
            || type.IsAssignableTo(typeof(Delegate))
            || !StateComparison.IsOfApplication(type)
            || OwnsResources(type)
        )
        {
            return null;
        }

        var created = type.GetConstructor(StateComparison.Own, []) is { } constructor
            ? constructor.Invoke(null)
            : RuntimeHelpers.GetUninitializedObject(type);
        for (var next = type; next is not null && StateComparison.IsOfApplication(next); next = next.BaseType)
        {
            foreach (var field in next.GetFields(StateComparison.Own))
            {
                if (IsIgnored(field))
                {
                    Ignored.Add(StateComparison.FullNameOf(field));
                }
                else if (Create(field.FieldType, field.GetValue(created)) is { } value)
                {
                    field.SetValue(created, value);
                }
            }
        }

        return created;
    }
}
