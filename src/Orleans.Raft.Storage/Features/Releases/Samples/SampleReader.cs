using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>A value that was stored under one name, and is now read under another.</summary>
internal sealed record Renaming(string From, string To, SampledMember Member, string Name);

/// <summary>What this release makes of an earlier sample.</summary>
internal sealed class SampleReading
{
    /// <summary>Stored values that it would lose or misread, each as a clause.</summary>
    public List<string> Problems { get; } = [];

    /// <summary>Whether all problems are exceptions, which stored states may or may not cause.</summary>
    public bool FailsLoudly { get; set; }

    /// <summary>The values whose states can't be read.</summary>
    public HashSet<(SampledMember, SampledValue)> Unreadable { get; } = [];

    public List<Renaming> Renamings { get; } = [];

    /// <summary>Members whose stored values nothing reads, although their class has a new member.</summary>
    public List<string> MaybeRenamed { get; } = [];
}

/// <summary>Reads an earlier sample with this release's classes, and finds where each stored value goes.</summary>
/// <param name="sample">The earlier sample.</param>
/// <param name="own">This release's sample of the same kind of state.</param>
/// <param name="serializer">The serializer that wrote the earlier sample, for this release's class.</param>
/// <param name="shapes">Takes this release's classes apart.</param>
/// <param name="isLenient">Whether the sample is of a release that was rolled back. What only that release could store,
/// such as a new subclass or a larger number, may then fail to be read.</param>
internal sealed class SampleReader(
    ClassSample sample,
    ClassSample own,
    TypedSerializer serializer,
    StateShapes shapes,
    bool isLenient
)
{
    private const int Repetitions = 8;
    private const int MaxShownErrors = 3;

    private readonly MemberPaths _paths = new(shapes);
    private readonly SampleReading _reading = new();
    private readonly List<Failure> _failures = [];

    public SampleReading Read()
    {
        if (sample.Wrapper != own.Wrapper)
        {
            _reading.Problems.Add($"it was stored as {FormOf(sample)}, and would be read as {FormOf(own)}");
            return _reading;
        }

        Array.ForEach(sample.Members, Read);
        _reading.FailsLoudly = _reading.Problems is [];
        _reading.Problems.AddRange(
            _failures
                .Where(one => !(isLenient && IsUnknownHere(one)))
                .GroupBy(static one => one.Error)
                .Take(MaxShownErrors)
                .Select(same => $"reading fails where {CauseOf([.. same])} ({same.Key})")
        );
        return _reading;

        static string FormOf(ClassSample one) => one.Wrapper is "" ? "a plain state" : $"a {one.Wrapper}";
    }

    private static string Show(string text) => text is "" ? "an empty text" : text.Split('=')[0];

    private bool IsUnknownHere(Failure failure)
    {
        var member = failure.Member;
        if (!own.HasSubclasses(member.Within))
        {
            return true;
        }

        var choice = member.PathOf(failure.Value);
        if (choice != member.Path && own.Names.Contains(member.Path) && !own.Names.Contains(choice))
        {
            return true;
        }

        return member.Type == SampledMember.Subclasses && !own.HasSubclasses([failure.Value.Text]);
    }

    // A member of another type makes all states fail that contain it, so the first failure need not be its own.
    private string CauseOf(Failure[] failures)
    {
        var retyped =
            from member in failures.Select(static one => one.Member).Distinct()
            join now in own.Members on member.Path equals now.Path
            where !own.Members.Any(one => one.Path == member.Path && one.Type == member.Type)
            select $"{member.Name} was a {member.Type} and is a {now.Type}";
        var first = $"{failures[0].Member.Name} was stored as {Show(failures[0].Value.Text)}";
        return string.Join(", or ", retyped.Distinct().Take(MaxShownErrors).DefaultIfEmpty(first));
    }

    private void Read(SampledMember member)
    {
        var states = new List<(SampledValue Value, object? State)>();
        foreach (var value in member.Values.Where(one => !(isLenient && one.IsLarge)))
        {
            try
            {
                states.Add((value, serializer.Read(value.ToState(sample.First))));
            }
            catch (Exception exception)
            {
                _failures.Add(new(member, value, exception.GetBaseException().Message.TrimEnd('.')));
                _reading.Unreadable.Add((member, value));
            }
        }

        if (states is [] || FindSuccessor(member, states) is not { } steps)
        {
            return;
        }

        var path = string.Concat(steps);
        if (!MemberPaths.Comparer.Equals(path, member.Path))
        {
            _reading.Renamings.Add(new(member.Path, path, member, member.Name));
        }
        else if (isLenient && !own.Names.Contains(path))
        {
            // Only the release that was rolled back has stored this member.
            return;
        }

        if (
            member.Type == SampledMember.Subclasses
            && states
                .CountBy(one => SimpleValues.TextOf(_paths.Follow(one.State, steps).Values.LastOrDefault()))
                .FirstOrDefault(static one => one.Value > 1)
                is { Key: { } merged }
        )
        {
            _reading.Problems.Add(
                $"where {member.Name} was stored as one of several subclasses, it would read {merged}"
            );
            return;
        }

        foreach (var (value, state) in states)
        {
            var found = _paths.Follow(state, steps).Values;
            if (!found.Exists(one => IsReadAs(member, path, value, one)))
            {
                var read = found is [.., var last] ? Show(SimpleValues.TextOf(last)) : "nothing";
                _reading.Problems.Add($"where {member.Name} was stored as {Show(value.Text)}, it would read {read}");
                return;
            }
        }
    }

    // The path of the member that the stored one has become; null if it was removed.
    private string[]? FindSuccessor(SampledMember member, List<(SampledValue Value, object? State)> states)
    {
        var steps = MemberPaths.StepsOf(member.Path);
        if (_paths.Follow(states[0].State, steps).Removed is not { } removed)
        {
            return steps;
        }

        var (removedAt, owner) = removed;

        // The members of the subclasses show what has become of a member that holds them.
        if (member.Type == SampledMember.Subclasses || states is not [var first, var second, ..])
        {
            return null;
        }

        var changed = ChangedBetween(first.State, second.State);
        if (
            changed.Find(one =>
                SimpleValues.AreSameValue(one.First, first.Value.Text)
                && SimpleValues.AreSameValue(one.Second, second.Value.Text)
                && Follows(one)
            ) is
            { Path: { } successor }
        )
        {
            return Renamed(steps, MemberPaths.StepsOf(successor), first.State);
        }

        var parent = string.Concat(steps[..removedAt]);
        if (new SerializerId(sample.Serializer).IsBinary)
        {
            if (!HasOwnSetters(owner) && changed.Find(Follows) is { Path: { } other } garbled)
            {
                _reading.Problems.Add(
                    $"where {member.Name} was stored as {Show(first.Value.Text)}, it would read "
                        + $"{Show(garbled.First)} into {other.TrimStart('.')}"
                );
            }
        }
        else if (
            changed is []
            && own.Members.Any(one =>
                one.Path.StartsWith($"{parent}.", StringComparison.Ordinal) && !sample.Names.Contains(one.Path)
            )
        )
        {
            _reading.MaybeRenamed.Add(string.Concat(steps[..(removedAt + 1)]).TrimStart('.'));
        }

        return null;

        // A new member may begin with the time or a random value, and so differ between any two reads.
        bool Follows((string Path, string First, string Second) change) =>
            Enumerable
                .Range(0, Repetitions)
                .All(_ =>
                    ChangedBetween(
                            serializer.Read(first.Value.ToState(sample.First)),
                            serializer.Read(second.Value.ToState(sample.First))
                        )
                        .Contains(change)
                );
    }

    // Such a property may convert the value of a former member on purpose.
    private static bool HasOwnSetters(Type owner) =>
        owner
            .GetProperties(StateComparison.Own)
            .Any(one => one.CanWrite && owner.GetField($"<{one.Name}>k__BackingField", StateComparison.Own) is null);

    private List<(string Path, string First, string Second)> ChangedBetween(object? first, object? second) =>
        [
            .. from one in _paths.SimpleValuesOf(first)
            join other in _paths.SimpleValuesOf(second) on one.Path equals other.Path
            where one.Text != other.Text
            select (one.Path, one.Text, other.Text),
        ];

    // Only the steps that are gone count as renamed. Below them, a member that still exists must keep its value.
    private string[] Renamed(string[] steps, string[] successor, object? state)
    {
        while (_paths.Follow(state, steps).Removed is { } removed)
        {
            var at = removed.Step;
            if (steps.Length != successor.Length || steps[at] == successor[at])
            {
                return successor;
            }

            steps[at] = successor[at];
        }

        return steps;
    }

    private bool IsReadAs(SampledMember member, string path, SampledValue value, object? read)
    {
        var text = SimpleValues.TextOf(read);
        var stored = member.PathOf(value);
        if (stored == member.Path || read is null)
        {
            return SimpleValues.AreSameValue(value.Text, text);
        }

        // An enum value or a subclass counts by its name. It is renamed if the old name is gone and the new one is new.
        var name = value.Text.Split('=')[0];
        var now = text.Split('=')[0];
        if (read is Enum ? Enum.TryParse(read.GetType(), name, out var same) && same.Equals(read) : now == name)
        {
            return true;
        }

        var isOtherValue = member.Type != SampledMember.Subclasses && !SimpleValues.AreSameValue(value.Text, text);
        if (isOtherValue || own.Names.Contains($"{path}={name}") || sample.Names.Contains($"{member.Path}={now}"))
        {
            return false;
        }

        if (read is Enum && text.Contains('=', StringComparison.Ordinal))
        {
            _reading.Renamings.Add(new(stored, $"{path}={now}", member, $"the value {name} of {member.Name}"));
        }

        return true;
    }

    private sealed record Failure(SampledMember Member, SampledValue Value, string Error);
}
