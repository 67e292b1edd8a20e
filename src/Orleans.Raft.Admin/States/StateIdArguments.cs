using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Admin;

/// <summary>
/// How a request names one state: by its id, or by a grain type and a key in <see cref="GrainKeys">either form</see>.
/// A stored key that was meant as the program's names another grain, so the other reading is searched for as well.
/// </summary>
internal sealed class StateIdArguments
{
    private readonly string? _key;
    private readonly string? _programKey;
    private GrainType? _grainType;

    private StateIdArguments(AdminCall call, string idArgument, string nameArgument)
    {
        Forms = new GrainKeys(call.Silo.Services);
        if (call.Optional(idArgument) is { } text)
        {
            Id = StateId.Parse(text);
            (Type, Name, Provider) = RecordKey.TryParse(Id.Key, out var grain, out var name)
                ? ($"{grain.Type}", name, Id.Provider)
                : throw new AdminException(400, "This is not the id of a state. Take it from a listing.");
            Keys = [$"{grain.Key}"];
            return;
        }

        Type = call.Required("type");
        Name = call.Optional(nameArgument);
        Provider = call.Optional("provider");
        _programKey = call.Optional("programKey");
        _key = _programKey is null ? call.Required("key") : call.Optional("key");
        var readings = GrainKeys.ToStored(Forms.KindOf(Type), _key ?? _programKey!);
        (Keys, OtherKeys) = (_key, _programKey) switch
        {
            ({ } stored, null) => (new[] { stored }, readings.Except([stored]).ToArray()),
            (null, _) when readings.Length > 0 => (readings, []),
            (null, _) => throw new AdminException(
                400,
                $"The grains of the type '{Type}' have "
                    + (Forms.KindOf(Type) == KeyKind.Guid ? "GUID keys" : "integer keys, such as 42")
                    + $", and '{_programKey}' is not one. The extension of a compound key follows a plus sign."
            ),
            _ => throw new AdminException(400, "Give either 'key' or 'programKey'."),
        };
    }

    public GrainKeys Forms { get; }

    /// <summary>Null if the state is named by type and key.</summary>
    public StateId? Id { get; }

    public string Type { get; }

    public string? Name { get; }

    public string? Provider { get; }

    /// <summary>The stored keys that are meant. There are several only if the kind of key is unknown.</summary>
    public string[] Keys { get; }

    /// <summary>What a stored key would mean as the program's key.</summary>
    public string[] OtherKeys { get; } = [];

    /// <exception cref="AdminException">The arguments are missing or invalid.</exception>
    public static StateIdArguments Of(AdminCall call, string idArgument = "id", string nameArgument = "name")
    {
        var arguments = new StateIdArguments(call, idArgument, nameArgument);
        Array.ForEach(arguments.Keys, key => call.NameState(arguments.Type, key));
        return arguments;
    }

    /// <summary>Whether a record of a backup is of the grain type and has the name, whatever its key is.</summary>
    public bool IsOfKind(RaftStateRecord record) =>
        record.GrainId.Type == (_grainType ??= GrainType.Create(Type))
        && (Name ?? record.StateName) == record.StateName;

    /// <summary>Whether a record of a backup is a state that is meant.</summary>
    public bool Matches(RaftStateRecord record) =>
        IsOfKind(record)
        && (
            Id?.Key.AsSpan().SequenceEqual(RecordKey.Create(record.GrainId, record.StateName))
            ?? Keys.Contains($"{record.GrainId.Key}")
        );

    /// <summary>The one state among those that were found.</summary>
    /// <param name="found">The states under <see cref="Keys"/>.</param>
    /// <param name="place">Where they were searched for, such as " in the backup 'x'"; empty for the cluster.</param>
    /// <exception cref="AdminException">There is none, or there are several.</exception>
    public T Single<T>(IReadOnlyList<(StateId Id, T Value)> found, string place = "")
    {
        var views = found.Select(one => StateView.Of(one.Id, Forms)).ToArray();
        return found switch
        {
            [var only] => only.Value,
            [] => throw new AdminException(404, DescribeMissing(place)),
            _ when views.DistinctBy(view => view.Key).Count() > 1 => throw new AdminException(
                409,
                $"This silo does not know the kind of key of '{Type}', and several grains match{place}. Give the stored "
                    + $"key of one: {string.Join(", ", views.Select(view => view.Key).Distinct())}."
            ),
            _ => throw new AdminException(
                409,
                "The grain has several states. Give the name or the provider of one: "
                    + $"{string.Join(", ", views.Select(view => $"'{view.Name}' in the provider '{view.Provider}'"))}."
            ),
        };
    }

    /// <summary>The warning for a key whose other reading also has a state.</summary>
    public string DescribeAmbiguity(string place = "") =>
        $"The key {_key} has two readings. This is {Forms.Describe(Type, _key!)}. The grain that the program calls {_key} "
        + $"is {Type}/{OtherKeys[0]}, and has a state{place} too. For that one, write --program-key {_key}.";

    private string DescribeMissing(string place) =>
        Id is not null
            ? $"The state does not exist{place}, or has been cleared."
            : $"The grain {Forms.Describe(Type, Keys[^1])} has no such state{place}."
                + (
                    OtherKeys is [var other, ..]
                        ? $" In the form that Orleans stores, the program's key {_key} is {other}. For that grain, write "
                            + $"--program-key {_key}."
                        : ""
                );
}
