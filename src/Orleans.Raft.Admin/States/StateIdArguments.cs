using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Admin;

/// <summary>
/// How a request names one state: by its id, or by a grain type and a <see cref="TypedKey"/>. A request that only reads
/// searches under each reading of the key, and says which one it shows.
/// </summary>
internal sealed class StateIdArguments
{
    private readonly TypedKey? _typed;
    private GrainType? _grainType;

    private StateIdArguments(AdminCall call, string? command, string idArgument, string nameArgument)
    {
        Forms = new GrainKeys(call.Silo.Services);
        if (call.Optional(idArgument) is { } text)
        {
            Id = StateId.Parse(text);
            (Type, Name, Provider) = RecordKey.TryParse(Id.Key, out var grain, out var name)
                ? ($"{grain.Type}", name, Id.Provider)
                : throw new AdminException(400, "This is not the id of a state. Take it from a listing.");
            Keys = [$"{grain.Key}"];
        }
        else
        {
            Type = call.Required("type");
            Name = call.Optional(nameArgument);
            Provider = call.Optional("provider");
            _typed = TypedKey.Of(Type, call.OptionalText);
            Keys = command is null ? _typed.ReadAll(Forms) : [_typed.ReadOne(Forms, command)];
        }

        Array.ForEach(Keys, key => call.NameState(Type, key));
    }

    public GrainKeys Forms { get; }

    /// <summary>Null if the state is named by type and key.</summary>
    public StateId? Id { get; }

    public string Type { get; }

    public string? Name { get; }

    public string? Provider { get; }

    /// <summary>The readings of the key, with the likelier one first.</summary>
    public string[] Keys { get; }

    /// <summary>After <see cref="Single"/>: a warning if the state may not be the one that was meant.</summary>
    public string? Ambiguity { get; private set; }

    /// <summary>Those of a read. With the argument <c>before</c>, its caller will clear or restore the state.</summary>
    /// <exception cref="AdminException">The arguments are missing or invalid.</exception>
    public static StateIdArguments ToRead(AdminCall call, string idArgument = "id", string nameArgument = "name")
    {
        var command = call.Optional("before") switch
        {
            null => null,
            "clear" => "state clear",
            "restore" => "state restore",
            _ => throw new AdminException(400, "The argument 'before' must be clear or restore."),
        };
        return new(call, command, idArgument, nameArgument);
    }

    /// <summary>Those of a change, which the tool makes with a command. They have one key.</summary>
    /// <exception cref="AdminException">The arguments are missing, invalid or ambiguous.</exception>
    public static StateIdArguments ToChange(AdminCall call, string command) => new(call, command, "id", "name");

    /// <summary>Whether a record of a backup is a state that is meant.</summary>
    public bool Matches(RaftStateRecord record)
    {
        _grainType ??= GrainType.Create(Type);
        if (record.GrainId.Type != _grainType || (Name is not null && Name != record.StateName))
        {
            return false;
        }

        return Id is null
            ? Keys.Contains($"{record.GrainId.Key}")
            : Id.Key.AsSpan().SequenceEqual(RecordKey.Create(record.GrainId, record.StateName));
    }

    /// <summary>The one state among those that were found.</summary>
    /// <param name="found">The states under <see cref="Keys"/>.</param>
    /// <param name="place">Where they were searched for, such as " in the backup 'x'"; empty for the cluster.</param>
    /// <exception cref="AdminException">There is none, or the grain has several.</exception>
    public T Single<T>(IReadOnlyList<(StateId Id, T Value)> found, string place = "")
    {
        var byKey = found.ToLookup(one => StateView.Of(one.Id, Forms).Key);
        var key = Array.Find(Keys, byKey.Contains) ?? throw new AdminException(404, DescribeMissing(place));
        if (byKey[key].Count() > 1)
        {
            var views = byKey[key].Select(one => StateView.Of(one.Id, Forms));
            throw new AdminException(
                409,
                "The grain has several states. Give the name or the provider of one: "
                    + $"{string.Join(", ", views.Select(view => $"'{view.Name}' in the provider '{view.Provider}'"))}."
            );
        }

        var other = Array.Find(Keys, one => one != key && (one == Keys[0] || byKey.Contains(one)));
        if (other is not null)
        {
            var remark = byKey.Contains(other)
                ? $"has a state{place} too. For that one, write {_typed!.OptionFor(Forms, other)}"
                : $"has no such state{place}";
            Ambiguity =
                $"The key has two readings. This is {Forms.Describe(Type, key)}. {Forms.Describe(Type, other)} {remark}.";
        }

        return byKey[key].Single().Value;
    }

    private string DescribeMissing(string place)
    {
        if (Id is not null)
        {
            return $"The state does not exist{place}, or has been cleared.";
        }

        var others = string.Concat(Keys.Skip(1).Select(key => $", nor has {Forms.Describe(Type, key)}"));
        return $"The grain {Forms.Describe(Type, Keys[0])} has no such state{place}{others}."
            + TypedGrainType.Hint(Forms, Type);
    }
}
