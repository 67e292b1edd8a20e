using System.Collections.Immutable;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Makes the <see cref="ClassSample"/> of a state class. It visits the members level by level, and keeps only the values
/// that this release itself reads back. So a member that is not stored, or whose class rejects the made-up values, is left
/// out, and can never cause a refusal.
/// </summary>
internal sealed class SampleWriter
{
    private const int MaxPlaces = 2000;
    private const int BlankDepth = 3;

    private readonly StateShapes _shapes;
    private readonly MemberPaths _paths;
    private readonly TypedSerializer _serializer;
    private readonly int _depth;
    private readonly Queue<Place> _open = new();
    private readonly List<SampledMember> _members = [];
    private byte[]? _first;

    private SampleWriter(StateShapes shapes, TypedSerializer serializer, int depth)
    {
        _shapes = shapes;
        _paths = new MemberPaths(shapes);
        _serializer = serializer;
        _depth = depth;
    }

    /// <summary>The sample of a state. A class that rejects empty members is tried as its constructor leaves it.</summary>
    public static ClassSample Write(DeclaredKind state, StateSerializer serializer, StateShapes shapes)
    {
        var typed = TypedSerializer.For(state.Class, serializer.Serializer);
        var sample = new SampleWriter(shapes, typed, BlankDepth).Run(state, serializer);
        return sample.Members is [] ? new SampleWriter(shapes, typed, depth: 0).Run(state, serializer) : sample;
    }

    private ClassSample Run(DeclaredKind state, StateSerializer serializer)
    {
        var name = StateShapes.NameOf(state.Class);
        _open.Enqueue(new Place("", name, state.Class, [], static value => value));
        for (var places = 0; places < MaxPlaces && _open.TryDequeue(out var place); places++)
        {
            Visit(place);
        }

        return new(name, serializer.SerializerId.Value, state.Wrapper, _first ?? [], [.. _members])
        {
            IsPartial = _open.Count > 0,
        };
    }

    private void Visit(Place place)
    {
        var type = Nullable.GetUnderlyingType(place.Type) ?? place.Type;
        if (SimpleValues.IsSimple(type))
        {
            Add(
                place,
                StateShapes.NameOf(type),
                [.. SimpleValues.Of(type).Select(static one => ((Func<object>)(() => one.Value), one.IsLarge))]
            );
        }
        else if (StateShapes.ElementOf(type) is { } element && place.Above.Count(one => one == type) < 2)
        {
            _open.Enqueue(
                new(place.Path + MemberPaths.Element, place.Name, element, place.Above.Add(type), value =>
                    place.ToState(_shapes.CreateCollection(type, value!))
                )
                {
                    Within = place.Within,
                }
            );
        }
        else if (place.Above.Count(one => one == type) < 2)
        {
            // A class that contains itself is entered a second time, so that the member which links them is tried.
            VisitObject(place, type);
        }
    }

    private void VisitObject(Place place, Type type)
    {
        var classes = _shapes.ClassesOf(type);
        if (classes.Any(one => one != type))
        {
            Add(
                place,
                SampledMember.Subclasses,
                [.. classes.Select(one => ((Func<object>)(() => _shapes.CreateBlank(one, _depth)), false))]
            );
        }

        foreach (var owner in classes)
        {
            foreach (var field in _shapes.FieldsOf(owner)!)
            {
                var name = StateComparison.IsOfApplication(owner) ? StateComparison.FullNameOf(field) : place.Name;
                _open.Enqueue(
                    new(place.Path + MemberPaths.StepTo(field), name, field.FieldType, place.Above.Add(type), value =>
                    {
                        var created = _shapes.CreateBlank(owner, _depth);
                        field.SetValue(created, value);
                        return place.ToState(created);
                    }) { Within = owner == type ? place.Within : [.. place.Within, StateShapes.NameOf(owner)] }
                );
            }
        }
    }

    // A value that comes back alone may be only the member's default.
    private void Add(Place place, string type, (Func<object> Create, bool IsLarge)[] values)
    {
        SampledValue[] stored =
        [
            .. values.Select(one => TryStore(place, one.Create, one.IsLarge)).OfType<SampledValue>(),
        ];
        if (stored.Length > 0 && (type == SampledMember.Subclasses || stored.Length >= Math.Min(2, values.Length)))
        {
            _members.Add(new(place.Path, place.Name, type, stored) { Within = place.Within });
        }
    }

    private SampledValue? TryStore(Place place, Func<object> create, bool isLarge)
    {
        try
        {
            var value = create();
            var text = SimpleValues.TextOf(value);
            var bytes = _serializer.Write(place.ToState(value));
            var found = _paths.Follow(_serializer.Read(bytes.ToArray()), MemberPaths.StepsOf(place.Path));
            return found.Values.Exists(one => SimpleValues.TextOf(one) == text)
                ? new(text, SampledValue.Difference(_first ??= bytes, bytes), isLarge)
                : null;
        }
        catch (Exception)
        {
            // The class or the serializer rejects this made-up state, so no grain has stored one like it.
            return null;
        }
    }

    /// <summary>A member that is yet to be visited.</summary>
    /// <param name="Path">The way to it.</param>
    /// <param name="Name">The nearest member of the application.</param>
    /// <param name="Type">Its declared type.</param>
    /// <param name="Above">The declared types on the way.</param>
    /// <param name="ToState">Builds a state in which only this member has a value.</param>
    private sealed record Place(
        string Path,
        string Name,
        Type Type,
        ImmutableList<Type> Above,
        Func<object?, object?> ToState
    )
    {
        /// <inheritdoc cref="SampledMember.Within"/>
        public string[] Within { get; init; } = [];
    }
}
