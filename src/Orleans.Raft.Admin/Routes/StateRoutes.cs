using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Admin;

/// <summary>Lists, shows and clears grain states, without activating their grains.</summary>
internal sealed class StateRoutes : IAdminRoutes
{
    public const int DefaultLimit = 100;
    public const int MaxLimit = 1000;

    public IEnumerable<AdminRoute> Routes =>
        [
            new("GET", "state-types", AdminRights.States, async call => new { Types = await KindsAsync(call) }),
            new("GET", "states", AdminRights.States, ListAsync),
            new("GET", "state", AdminRights.States, GetAsync),
            new("POST", "state/clear", AdminRights.States | AdminRights.Change, ClearAsync),
        ];

    // The kinds that match the arguments provider, type and name, in the order of their keys.
    private static async Task<List<StateKind>> KindsAsync(AdminCall call)
    {
        var (type, name) = (call.Optional("type"), call.Optional("name"));
        var kinds = new List<StateKind>();
        foreach (var store in StateStore.Select(call.Silo.Services, call.Optional("provider")))
        {
            kinds.AddRange(
                type is not null && name is not null
                    ? [new StateKind(store, type, name)]
                    : await store.FindKindsAsync(type, call.Aborted)
            );
        }

        return kinds.FindAll(kind => name is null || kind.Name == name);
    }

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var limit = (int)call.Number("limit", 1, MaxLimit, DefaultLimit);
        var after = call.Optional("after") is { } cursor ? StateId.Parse(cursor) : null;
        var states = new List<StateView>();
        foreach (var kind in await KindsAsync(call))
        {
            var order = after is null ? 1 : string.CompareOrdinal(kind.Provider, after.Provider);
            if (order < 0)
            {
                continue;
            }

            var prefix = kind.KeyOf(call.Optional("prefix") ?? "");
            await foreach (
                var (group, item) in kind.Store.ScanAsync(prefix, order == 0 ? after!.Key : [], call.Aborted)
            )
            {
                if (states.Count == limit)
                {
                    return new { States = states, Next = states[^1].Id };
                }

                var id = new StateId(kind.Provider, item.Key.ToArray());
                states.Add(StateView.Of(id, group, item.Record.Version.ToString(), item.Record.Payload.Length));
            }
        }

        return new { States = states, Next = (string?)null };
    }

    private static async Task<object?> GetAsync(AdminCall call)
    {
        var (store, id, record) = await FindAsync(call);
        var group = await store.GroupOfAsync(record, call.Aborted);
        var (value, type, note) = StateJson.Read(record, call.Silo.Services);
        return new
        {
            State = StateView.Of(id, group, record.ETag, record.Payload.Length),
            Serializer = record.Mark.ToString(),
            ValueType = type?.ToString(),
            Value = value,
            Note = note,
            record.Payload,
        };
    }

    private static async Task<object?> ClearAsync(AdminCall call)
    {
        var etag = call.Required("etag");
        var (store, _, record) = await FindAsync(call);
        if (record.ETag != etag)
        {
            throw new AdminException(
                409,
                "The state has changed since it was read, so it was not cleared. Read it again."
            );
        }

        await store.ClearAsync(record);
        return new { Message = $"The state '{record.StateName}' of {record.GrainId} was cleared." };
    }

    // Finds the one state that the arguments name: by its id, or by grain type and key.
    private static async Task<(StateStore Store, StateId Id, RaftStateRecord Record)> FindAsync(AdminCall call)
    {
        StateId[] candidates = call.Optional("id") is { } text
            ? [StateId.Parse(text)]
            : await NameAsync(call, call.Required("type"), call.Required("key"));
        var found = new List<(StateStore Store, StateId Id, RaftStateRecord Record)>();
        foreach (var id in candidates)
        {
            var store = StateStore.Select(call.Silo.Services, id.Provider).Single();
            if (await store.ReadAsync(id.Key, call.Aborted) is { } record)
            {
                found.Add((store, id, record));
            }
        }

        var choices = found.Select(one => $"'{one.Record.StateName}' in the provider '{one.Id.Provider}'");
        return found switch
        {
            [var only] => only,
            [] => throw new AdminException(
                404,
                DescribeMissing(call.Optional("type"), call.Optional("key"), candidates.Length > 0)
            ),
            _ => throw new AdminException(
                409,
                $"The grain has several states. Give the name or the provider of one: {string.Join(", ", choices)}."
            ),
        };
    }

    private static async Task<StateId[]> NameAsync(AdminCall call, string type, string key) =>
        [
            .. (await KindsAsync(call))
                .Where(kind => kind.Type == type)
                .Select(kind => new StateId(kind.Provider, kind.KeyOf(key))),
        ];

    private static string DescribeMissing(string? type, string? key, bool isTypeKnown) =>
        key is null ? "The state does not exist, or has been cleared."
        : !isTypeKnown ? $"No grain of the type '{type}' has a state. 'orleans-raft state types' lists the types."
        : $"The grain {type}/{key} has no such state."
            + (
                long.TryParse(key, CultureInfo.InvariantCulture, out var number) && $"{number:X}" != key
                    ? $" Orleans writes integer keys in hexadecimal: {number} is {number:X}."
                : Guid.TryParse(key, out var guid) && $"{guid:N}" != key ? $" Orleans writes this GUID key as {guid:N}."
                : ""
            );
}

/// <summary>Names a state exactly, whatever bytes its key has. Its text is also the cursor of a listing.</summary>
/// <param name="Provider">The storage provider.</param>
/// <param name="Key">The state's <see cref="RecordKey"/>.</param>
internal sealed record StateId(string Provider, byte[] Key)
{
    public static StateId Parse(string text) =>
        text.Split('.') is [var provider, var key] && Base64Url.IsValid(provider) && Base64Url.IsValid(key)
            ? new(Encoding.UTF8.GetString(Base64Url.DecodeFromChars(provider)), Base64Url.DecodeFromChars(key))
            : throw new AdminException(400, "This is not the id of a state. Take it from a listing.");

    public override string ToString() =>
        $"{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(Provider))}.{Base64Url.EncodeToString(Key)}";
}

/// <summary>A state as the HTTP API lists it.</summary>
internal sealed record StateView(
    string Id,
    string Provider,
    string Type,
    string Key,
    string Name,
    string Group,
    string Etag,
    int Bytes
)
{
    public static StateView Of(StateId id, RaftGroupId group, string etag, int bytes)
    {
        RecordKey.TryParse(id.Key, out var grain, out var name);
        return new($"{id}", id.Provider, $"{grain.Type}", $"{grain.Key}", name, $"{group}", etag, bytes);
    }
}
