using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Finds out what becomes of the values that one layout has written when another reads them.</summary>
/// <remarks>
/// It walks both layouts side by side from their roots, and pairs members by their keys, as the serializer does. Each
/// pair of the application's classes is visited once, so the work grows with the number of members. A difference that
/// may do harm becomes a <see cref="Change"/>. Whether it does depends on the stored values, which
/// <see cref="PayloadCheck"/> looks at.
/// </remarks>
internal sealed partial class LayoutComparison
{
    private const string KeepType = "Keep its type.";

    private readonly StateLayout _reading;
    private readonly MemberHistory _before;
    private readonly Func<TypeLayout, TypeLayout, SampleReading>? _compareSamples;
    private readonly Dictionary<(string, string, string), TypePair> _pairs = [];
    private readonly Queue<Action> _open = new();
    private readonly ConcurrentDictionary<string, Change[]> _inArguments = new();
    private readonly bool _isBinary;

    /// <summary>Compares two layouts of one serializer.</summary>
    /// <param name="written">The layout that has written states.</param>
    /// <param name="reading">The one that reads them.</param>
    /// <param name="before">What the releases between them have done.</param>
    /// <param name="compareSamples">Says what a type makes of the sample of a converted one.</param>
    public LayoutComparison(
        StateLayout written,
        StateLayout reading,
        MemberHistory? before = null,
        Func<TypeLayout, TypeLayout, SampleReading>? compareSamples = null
    )
    {
        Written = written;
        _reading = reading;
        _before = before ?? new();
        _compareSamples = compareSamples;
        _isBinary = new Records.SerializerId(written.Serializer).IsBinary;
        Root =
            written.Wrapper == reading.Wrapper
                ? Pair(written.Root, reading.Root, written.Class)
                : new(TypeLayout.Plain);
        if (written.Wrapper != reading.Wrapper)
        {
            Add(
                Root.Changes,
                new(
                    written.Class,
                    $"was stored as {FormOf(written)}, and would be read as {FormOf(reading)}",
                    "Give the new kind of state another name."
                )
            );
        }

        while (_open.TryDequeue(out var compare))
        {
            compare();
        }

        FindSharing();

        static string FormOf(StateLayout one) => one.Wrapper is "" ? "a plain state" : $"a {one.Wrapper}";
    }

    public StateLayout Written { get; }

    public TypePair Root { get; }

    public List<Change> Changes { get; } = [];

    /// <summary>The members that nothing reads.</summary>
    public List<Change> Drops { get; } = [];

    /// <summary>What has become of the members, this comparison included.</summary>
    public MemberHistory After { get; } = new();

    /// <summary>Whether the reading layout only adds to the other.</summary>
    public bool OnlyAdds => Changes is [] && After.Names.Count == 0;

    private string NameAttribute =>
        new Records.SerializerId(Written.Serializer).IsSystemTextJson ? "JsonPropertyName" : "JsonProperty";

    /// <summary>The changes in the classes that are the type arguments or the elements of a stored subclass.</summary>
    /// <remarks>
    /// Their values are found only while this release knows their names. So with the binary serializer each change
    /// counts for the whole value. One that only some values suffer from counts if the state can't be read.
    /// </remarks>
    public Change[] InArgumentsOf(string stored) =>
        !stored.Contains('[', StringComparison.Ordinal) ? [] : _inArguments.GetOrAdd(stored, _ =>
            {
                var names = stored
                    .Split('[', ']', ',')
                    .Skip(stored.Contains("[[", StringComparison.Ordinal) ? 1 : 0)
                    .ToHashSet();
                return
                [
                    .. from subclass in _pairs.Values.SelectMany(static one => one.Subclasses).Distinct()
                    where names.Contains(subclass.Key.Split(',')[0])
                    from change in subclass.Value.Reached()
                    select change with
                    {
                        Concerns = static _ => true,
                        Evidence = _isBinary && !change.IsOfNewValues ? change.Evidence : Evidence.Reading,
                    },
                ];
            });

    // A property stays the same member when it gets a field of its own.
    private static bool AreSame(string? one, string? other) =>
        one is not null && other is not null && MemberPaths.Comparer.Equals(one, other);

    private static string Shown(string type) => type.TrimEnd('?');

    private void Add(List<Change> to, Change change)
    {
        to.Add(change);
        Changes.Add(change);
    }

    private TypePair Pair(string from, string to, string place)
    {
        from = Shown(from);
        to = Shown(to);
        var written = Written.TypeOf(from);
        var isOwn = written.AllMembers.Any(static one => one.Name is not "") || written.Form is TypeLayout.Enum;
        if (!_pairs.TryGetValue((from, to, isOwn ? "" : place), out var pair))
        {
            _pairs[(from, to, isOwn ? "" : place)] = pair = new(written);
            _open.Enqueue(() => Compare(pair, from, to, isOwn ? from : place));
        }

        return pair;
    }

    private void Compare(TypePair pair, string from, string to, string place)
    {
        var written = pair.Written;
        var reading = _reading.TypeOf(to);
        if (written.StoredName is { } own && reading.Subclasses?.GetValueOrDefault(own) is { } subclass)
        {
            to = Shown(subclass);
            reading = _reading.TypeOf(subclass);
        }

        foreach (var (name, type) in written.Subclasses ?? [])
        {
            if (written.Discriminator == reading.Discriminator && SuccessorOf(name, type, to) is { } successor)
            {
                pair.Subclasses[name] = Pair(type, successor, Shown(type));
                continue;
            }

            // Orleans looks for no alias under a name with an assembly.
            var remedy =
                _isBinary && !name.Contains(',', StringComparison.Ordinal)
                    ? $"Keep the class, and its [Alias(\"{name}\")]."
                    : "Keep the class, with its name, its namespace and its assembly.";
            Add(
                (pair.Subclasses[name] = new(TypeLayout.Plain)).Changes,
                new(Shown(type), $"was stored as '{name}', which is no subclass of {to}", remedy)
                {
                    IsOfNewValues = true,
                }
            );
        }

        if (written.StoredName is { } stored && stored != reading.StoredName && written.Form is not TypeLayout.Any)
        {
            Add(
                pair.Changes,
                new(
                    place,
                    $"was stored with the type name '{stored}', and is a {to}",
                    "Keep the names and the assemblies of its types."
                )
                {
                    Evidence = Evidence.Reading,
                }
            );
        }

        if (reading.IsAbstract && written is { IsAbstract: false, Form: TypeLayout.Object })
        {
            Add(
                pair.Changes,
                new(place, $"was a {from}, and is the abstract {to}", KeepType) { Evidence = Evidence.Reading }
            );
        }

        CompareReferences(pair, reading, place);
        if (written.Form is TypeLayout.Enum && reading.Form is TypeLayout.Enum)
        {
            CompareEnums(pair, from, reading);
        }

        var retyped = new Change(place, $"was a {from}, and is a {to}", KeepType);
        switch (written.Form, reading.Form)
        {
            case (TypeLayout.Enum, TypeLayout.Enum) when written.Number is null:
                break;
            case (TypeLayout.Enum, TypeLayout.Enum) when reading.Number is null:
                Add(
                    pair.Changes,
                    new(place, "was stored as a number, which its converter may reject", "Let it read numbers too.")
                    {
                        Evidence = Evidence.Reading,
                        IsOfNewValues = true,
                    }
                );
                break;
            case (TypeLayout.Value or TypeLayout.Enum, TypeLayout.Value or TypeLayout.Enum):
                CompareValues(pair, written.Number ?? from, reading.Number ?? to, retyped);
                break;
            case (TypeLayout.Converted, _) or (_, TypeLayout.Converted):
                CompareConverted(pair, reading, from == to, retyped);
                break;
            case (TypeLayout.Any, TypeLayout.Any or TypeLayout.Object):
                break;
            case (TypeLayout.Union, TypeLayout.Union) or (TypeLayout.ClassifiedUnion, TypeLayout.ClassifiedUnion):
                CompareCases(pair, reading, place);
                break;
            case var (one, other) when one == other:
                CompareSections(pair, reading, place);
                CompareMembers(pair, from, reading, place);
                break;
            case (TypeLayout.List or TypeLayout.Set, TypeLayout.List or TypeLayout.Set) when !_isBinary:
                CompareMembers(pair, from, reading, place);
                if (reading.Form is TypeLayout.Set)
                {
                    Add(pair.Changes, retyped with { Evidence = Evidence.Rewriting, IsOfNewValues = true });
                }

                break;
            default:
                Add(pair.Changes, retyped with { Evidence = _isBinary ? Evidence.Value : Evidence.Rewriting });
                break;
        }
    }

    // Without the setting, a reference reads as an empty object, and a list with an id can't be read.
    private void CompareReferences(TypePair pair, TypeLayout reading, string place)
    {
        if (pair.Written.HasReferences && !reading.HasReferences)
        {
            var change = new Change(place, "was stored with references to shared objects", "Keep the ReferenceHandler.")
            {
                IsOfNewValues = true,
            };
            Add(
                pair.Changes,
                pair.Written.Form switch
                {
                    TypeLayout.Object => change with { Concerns = static value => value?.IsShared is true },
                    TypeLayout.Map => change with { Evidence = Evidence.Rewriting },
                    _ => change with { Evidence = Evidence.Reading },
                }
            );
        }
    }

    // A class that has got an alias is still found by its former name. Only the running release can be asked.
    private string? SuccessorOf(string stored, string written, string declared)
    {
        var reading = _reading.TypeOf(declared);
        if (reading.StoredName == stored)
        {
            return declared;
        }

        if (reading.Subclasses?.GetValueOrDefault(stored) is { } same)
        {
            return same;
        }

        List<string> candidates = [.. reading.Subclasses?.Values.AsEnumerable() ?? [], declared];
        if (_reading.Resolve is null)
        {
            return candidates.Find(one => _isBinary && one == written);
        }

        var found = _reading.Resolve(stored);
        return candidates.Find(one => found is not null && _reading.TypeOf(one).Runtime == found);
    }

    private void CompareConverted(TypePair pair, TypeLayout reading, bool isSameType, Change retyped)
    {
        var written = pair.Written;
        var isAlike =
            written.Form == reading.Form
            && isSameType
            && (written.Sample is null ? reading.Sample is null : reading.Sample?.IsSameAs(written.Sample) is true);
        if (isAlike)
        {
            return;
        }

        if (
            written.Sample is null
            || reading.Form is not (TypeLayout.Converted or TypeLayout.Object)
            || _compareSamples is null
            || reading.Runtime is null
        )
        {
            Add(pair.Changes, retyped with { Evidence = Evidence.Rewriting });
        }
        else if (_compareSamples(written, reading) is { Problems: [var problem, ..] } sample)
        {
            Add(
                pair.Changes,
                new(retyped.Place, $"has another converter: {problem}", "Keep what the converter stores.")
                {
                    // It may reject only the made-up values.
                    Evidence = sample.FailsLoudly ? Evidence.Reading : Evidence.Value,
                }
            );
        }
    }

    // A reader of a record's parameters also accepts the end of the object, which is what a class has there. Sections
    // that are left unread disturb only what follows them.
    private void CompareSections(TypePair pair, TypeLayout reading, string place)
    {
        var had = pair.Written.MoreSections;
        var has = reading.MoreSections;
        var isLast =
            pair == Root && !Written.Types.Values.Any(one => one.Named.Any(type => Shown(type) == Shown(Written.Root)));
        if (had != has && !(had > has && isLast) && !(had == 0 && has == 1 && reading.BeginsWithParameters))
        {
            Add(
                pair.Changes,
                new(
                    place,
                    $"was stored in {had + 1} sections, and would be read in {has + 1}",
                    "Keep its base classes, and the keyword class or record."
                )
            );
        }
    }

    private void CompareMembers(TypePair pair, string owner, TypeLayout reading, string place)
    {
        var keys = reading.IgnoresCase ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;
        var byKey = reading.AllMembers.ToLookup(static one => one.Key, keys);
        var byName = reading.AllMembers.ToLookup(static one => one.Name, MemberPaths.Comparer);
        var had = pair.Written.AllMembers.ToLookup(static one => one.Key, keys);
        var hadNames = pair.Written.AllMembers.ToLookup(
            one => _before.NameOf(owner, one.Key, one.Name) ?? "",
            MemberPaths.Comparer
        );
        var added = reading.AllMembers.Where(one => !had.Contains(one.Key)).ToList();
        After.Added.UnionWith(added.Select(one => (owner, one.Key)));
        CompareRequired(pair, reading, added, owner);
        added.RemoveAll(one => _before.Added.Contains((owner, one.Key)) || hadNames.Contains(one.Name));
        foreach (var written in pair.Written.AllMembers)
        {
            var member = new MemberPair(written);
            pair.Members.Add(member);
            var at = written.Name is "" ? place : $"{owner}.{written.Name}";
            var name = _before.NameOf(owner, written.Key, written.Name);
            var heir = byKey[written.Key].MinBy(one => one.Key != written.Key);
            var namesake = name is null or ""
                ? null
                : byName[name]
                    .FirstOrDefault(one =>
                        one != heir && !(had.Contains(one.Key) && hadNames[name].Any(same => same.Key == one.Key))
                    );
            if (heir?.Name != written.Name)
            {
                After.Names[(owner, written.Key)] = heir?.Name;
            }

            if (heir is null)
            {
                member.Drop = Lost("is not known to this release", "");
                Drops.Add(member.Drop);
                if (namesake is not null)
                {
                    var text = $"was stored as {KeyOf(written)}, and is now looked for as {KeyOf(namesake)}";
                    var former = had[namesake.Key].FirstOrDefault();
                    Add(
                        member.Changes,
                        Moved(text, KeepKey(written, name!), namesake, IsSetAside(former, namesake, written))
                    );
                }
                else if (name is not (null or "") && reading.Unstored.Contains(name, MemberPaths.Comparer))
                {
                    var remedy = "Store it as before, or mark it with [NonSerialized] or [JsonIgnore].";
                    Add(
                        member.Changes,
                        Lost("is still a member, and is no longer read", remedy) with
                        {
                            Evidence = Evidence.Rewriting,
                            IsOfNewValues = true,
                        }
                    );
                }
                else if (
                    name is not null
                    && pair.Written.HasNamedKeys
                    && added.Find(one => AreAlike(written, one)) is { } renamed
                )
                {
                    Add(
                        member.Changes,
                        Lost(
                            $"is gone, and {renamed.Name} is new, so it may have been renamed",
                            KeepKey(written, renamed.Name)
                        ) with
                        {
                            IsOfNewValues = true,
                            IsGuess = true,
                        }
                    );
                }

                continue;
            }

            if (name is null && !AreSame(written.Name, heir.Name))
            {
                var text = $"was removed earlier, and its values would go into {heir.Name}";
                Add(member.Changes, Moved(text, $"Give {heir.Name} a number that its class has never used.", heir));
            }
            else if (
                name is not (null or "")
                && !AreSame(name, heir.Name)
                && (
                    hadNames.Contains(heir.Name)
                    || (namesake is not null && !IsSetAside(heir, written with { Name = name }, namesake))
                )
            )
            {
                var text = $"was stored as {KeyOf(written)}, which would now go into {heir.Name}";
                var later = hadNames[heir.Name].FirstOrDefault(one => !byKey.Contains(one.Key));
                Add(
                    member.Changes,
                    Moved(text, KeepKey(written, name), heir, later is not null && IsSetAside(written, heir, later))
                );
            }

            member.Type = Pair(written.Type, heir.Type, at);
            CompareDefaults(member, heir, at);

            Change Lost(string text, string remedy) =>
                new(at, text, remedy) { Concerns = value => Written.HasValue(written, value) };

            // Even an initial value is misread by a member that begins with another.
            Change Moved(string text, string remedy, MemberLayout other, bool mayGoBack = false) =>
                new(at, text, remedy)
                {
                    Concerns = value => Written.HasValue(written, value) || other.Initial != written.Initial,
                    IsOfNewValues = mayGoBack,
                    IsGuess = mayGoBack,
                };
        }
    }

    // A member keeps its number under a name like OldCents, and leaves its name to a new one. If the name or the type
    // does not show that, a member was more likely inserted before it.
    private static bool IsSetAside(MemberLayout? aside, MemberLayout before, MemberLayout successor) =>
        aside is not null
        && (
            aside.Name.Contains(before.Name.Trim('_'), StringComparison.OrdinalIgnoreCase)
            || (
                aside.Type == before.Type
                && Shown(successor.Type) != Shown(before.Type)
                && !(IsNumber(Shown(successor.Type)) && IsNumber(Shown(before.Type)))
            )
        );

    private void CompareRequired(TypePair pair, TypeLayout reading, List<MemberLayout> added, string owner)
    {
        var optional = pair
            .Written.AllMembers.Where(static one => !one.IsRequired && (one.OmitsDefault || one.CanBeNull))
            .Select(static one => one.Key)
            .Concat(added.Select(static one => one.Key))
            .ToHashSet();
        foreach (var member in reading.AllMembers.Where(one => one.IsRequired && optional.Contains(one.Key)))
        {
            var change = new Change(
                $"{owner}.{member.Name}",
                "is required, and states were stored without it",
                "Make it optional."
            );
            Add(pair.Changes, change with { Evidence = Evidence.Reading, IsOfNewValues = true });
        }

        if (
            reading.RejectsOtherKeys
            && pair.Written.AllMembers.ExceptBy(reading.AllMembers.Select(static one => one.Key), static one => one.Key)
                .Any()
        )
        {
            var change = new Change(
                owner,
                "was stored with a member that it now rejects",
                "Keep the member, or let the serializer skip unknown ones."
            );
            Add(pair.Changes, change with { Evidence = Evidence.Reading, IsOfNewValues = true });
        }
    }

    private void CompareDefaults(MemberPair member, MemberLayout heir, string place)
    {
        var written = member.Written;
        var isConstant = written.Initial is not MemberLayout.Varies && heir.Initial is not MemberLayout.Varies;
        if (written.CanBeNull && !heir.CanBeNull)
        {
            Add(
                member.Changes,
                new(place, "may have been stored as null, and can't be null any more", KeepType)
                {
                    Concerns = value => value?.IsNull ?? written.OmitsDefault,
                    IsOfNewValues = true,
                }
            );
        }
        else if (
            written.OmitsDefault
            && isConstant
            && (written.Initial != heir.Initial || (heir.CanBeNull && !written.CanBeNull && heir.Initial is null))
        )
        {
            Add(
                member.Changes,
                new(
                    place,
                    "is not stored if it is 0 or null, and would then read as "
                        + $"{(heir.Initial is null ? "its type's default" : "its new initial value")}",
                    "Keep its initial value and its type."
                )
                {
                    Concerns = static value => value is null,
                    IsOfNewValues = true,
                }
            );
        }

        if (heir.Merges && (!written.Merges || written.Initial != heir.Initial))
        {
            Add(
                member.Changes,
                new(place, "would gain its new initial content when it is read", "Let it begin empty.")
                {
                    Evidence = Evidence.Rewriting,
                    IsOfNewValues = true,
                }
            );
        }
    }

    // An object is stored once, where it first occurs. Other members only refer to it.
    private void FindSharing()
    {
        var kept = _pairs.Values.Select(static one => one.Written).ToHashSet(ReferenceEqualityComparer.Instance);
        var isAny = _pairs.Values.Any(static one => one.Written.Form is TypeLayout.Any);
        foreach (
            var member in _pairs.Values.SelectMany(static one => one.Members).Where(static one => one.Drop is not null)
        )
        {
            if (
                Written
                    .Reached(member.Written.Type)
                    .Any(one => one.Form is not (TypeLayout.Value or TypeLayout.Enum) && (isAny || kept.Contains(one)))
            )
            {
                Add(
                    member.Changes,
                    new(
                        member.Drop!.Place,
                        "is gone, and may hold an object to which another member refers",
                        "Keep the member."
                    )
                    {
                        Concerns = static value => value?.IsShared is true,
                        Evidence = Evidence.Sharing,
                        IsOfNewValues = true,
                    }
                );
            }
        }
    }

    private bool AreAlike(MemberLayout one, MemberLayout other)
    {
        var form = Written.TypeOf(one.Type).Form;
        return Shown(one.Type) == Shown(other.Type)
            || (IsNumber(Shown(one.Type)) && IsNumber(Shown(other.Type)))
            || (form is not TypeLayout.Value && form == _reading.TypeOf(other.Type).Form);
    }

    private string KeyOf(MemberLayout member)
    {
        if (!_isBinary)
        {
            return $"'{member.Key}'";
        }

        return member.Key.Split(':') is [var section, var number] && section is not "0"
            ? $"number {number} of section {section}"
            : $"number {member.Key[2..]}";
    }

    private string KeepKey(MemberLayout member, string name) =>
        _isBinary
            ? $"Keep {name} at {KeyOf(member)}: keep each [Id], the order of a record's parameters, and the "
                + "keyword class or record."
            : $"Give {name} the attribute " + $"[{NameAttribute}(\"{member.Key}\")].";
}
