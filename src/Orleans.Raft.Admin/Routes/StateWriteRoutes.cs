using System.Buffers;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http.Features;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>
/// Writes one grain state, from JSON or from the bytes that a backup has. The state is the request's body, which is
/// never logged. With the argument <c>dryRun</c>, a route makes all its checks and describes the state that it would
/// replace.
/// </summary>
internal sealed class StateWriteRoutes : IAdminRoutes
{
    private const AdminRights Rights = AdminRights.States | AdminRights.Change;
    private const string NoState = "none";

    // The largest MaxStateSize.
    private const int MaxBodyBytes = 64 << 20;

    public IEnumerable<AdminRoute> Routes =>
        [
            new("POST", "state/put", Rights, PutAsync) { StreamsBody = true },
            new("POST", "state/restore", Rights, RestoreAsync) { StreamsBody = true },
        ];

    private static async Task<object?> PutAsync(AdminCall call)
    {
        var choice = StateIdArguments.ToChange(call, "state put");
        var etag = call.Required("etag");
        var given = JsonInput.Parse(await ReadBodyAsync(call));
        var (target, type) = await FindDeclaredAsync(call, choice, etag);
        RequireETag(target, etag);

        // The state stays with its serializer, because the form of its JSON depends on that.
        var current = target.Found.Stored is { Exists: true, Damage: null }
            ? await target.Store.ReadAsync(target.Id.Key, call.Aborted)
            : null;
        var serializers = target.Store.Serializers;
        var writer = current is null
            ? await serializers.ChooseAsync(call.Aborted)
            : serializers.Of(current.SerializerId);
        var replaced = writer.Version == writer.For(type).Version ? current?.Payload : null;
        var state = StoredClass.OfAny(type) is { } wrapper
            ? Wrap(given, (wrapper, type), current, writer, call.Silo.Services)
            : StateFromJson.For(type, writer.For(type), call.Silo.Services).Convert(given, replaced);
        return await WriteAsync(call, choice, target, state, "written");
    }

    // The JSON is the class that the grain declares, or Orleans' class around it, of which only that part is taken.
    private static SerializedState Wrap(
        JsonNode given,
        (StoredClass Class, Type Type) stored,
        RaftStateRecord? current,
        StateSerializer writer,
        IServiceProvider services
    )
    {
        var content = ImportedClass.ContentOf(stored.Type)!;
        given = StateJson.FindContent(given, content)?.DeepClone() ?? given;
        var before = current is null ? null : stored.Class.TryRead(current);
        var ownWriter = writer.For(content.PropertyType);
        var own = TypedSerializer.For(content.PropertyType, ownWriter);
        ReadOnlyMemory<byte>? replaced = null;
        if (before is not null && stored.Class.ValueOf(before) is { } former)
        {
            replaced = own.Write(former);
        }

        var converted = StateFromJson.For(content.PropertyType, ownWriter, services).Convert(given, replaced);
        var next = stored.Class.Next(before, own.Read(converted.Payload)!);
        writer = writer.For(stored.Type);
        return new(writer.SerializerId, new BinaryData(TypedSerializer.For(stored.Type, writer).Write(next)));
    }

    // Each with the class that its provider gets.
    private static IEnumerable<DeclaredState> DeclaredBy(GrainKeys keys, string type) =>
        StateJson
            .FindDeclared(keys.ClassOf(type))
            .Concat(
                from state in ImportedClass.AllOf(GrainType.Create(type), keys.Services)
                where state.Content is not null
                select new DeclaredState(state.StateName, state.Provider, state.Type)
            );

    private static async Task<object?> RestoreAsync(AdminCall call)
    {
        var choice = StateIdArguments.ToChange(call, "state restore");
        var serializerId = new SerializerId((uint)call.Number("serializerId", 1, (1 << SerializerId.Bits) - 1));
        var payload = await ReadBodyAsync(call);
        var target = await ReadTargetAsync(call, StateId.Parse(call.Required("id")));
        RequireETag(target, call.Flag("dryRun") ? call.Optional("etag") ?? target.ETag : call.Required("etag"));
        var writer = target.Store.Serializers.Of(serializerId);
        RequireReadable(choice, target, target.Store.ToRecord(target.Id.Key, writer.SerializerId, payload));
        return await WriteAsync(call, choice, target, new(writer.SerializerId, new BinaryData(payload)), "restored");
    }

    // The state's type may have changed since the backup. Its grain would then fail at every activation.
    private static void RequireReadable(StateIdArguments choice, Target target, RaftStateRecord record)
    {
        var declared = DeclaredBy(choice.Forms, StateView.Of(target.Id, choice.Forms).Type)
            .FirstOrDefault(one => one.Name == record.StateName && one.Provider == target.Id.Provider);
        if (declared is null)
        {
            return;
        }

        try
        {
            StateJson.Deserialize(record, declared.Type);
        }
        catch (Exception exception)
        {
            // Serializers and the state's own constructors and properties may throw anything.
            throw new AdminException(
                409,
                $"The grain could not read this state as {declared.Type}, so nothing was written. If that "
                    + "type has changed, "
                    + "deploy a version that reads the former one, or write the state as JSON. The cause: "
                    + $"{exception.Message}"
            );
        }
    }

    private static async Task<object> WriteAsync(
        AdminCall call,
        StateIdArguments choice,
        Target target,
        SerializedState state,
        string done
    )
    {
        var view = StateView.Of(target.Id, choice.Forms);
        if (call.Flag("dryRun"))
        {
            return new
            {
                State = view with
                {
                    Etag = target.ETag,
                    Bytes = target.Found.Stored?.Payload.Length ?? 0,
                },
                target.Exists,
            };
        }

        var etag = await target.Store.WriteAsync(target.Found, state);
        var aftermath = await DeactivateAsync(target.Store, target.Found.Id.GrainId);
        return new
        {
            State = view with
            {
                Etag = etag,
                Bytes = state.Payload.Length,
            },
            Message = $"The state '{view.Name}' of {view.Grain} was {done}.{aftermath}",
        };
    }

    // The state that a grain class declares, since it need not exist yet.
    private static async Task<(Target Target, Type Type)> FindDeclaredAsync(
        AdminCall call,
        StateIdArguments choice,
        string etag
    )
    {
        var stores = StateStore.Select(call.Silo.Services, choice.Provider);
        var found = new List<(StateId Id, (Target Target, Type Type) Value)>();
        foreach (var declared in DeclaredBy(choice.Forms, choice.Type))
        {
            if (
                (choice.Name ?? declared.Name) == declared.Name
                && Array.Find(stores, one => one.Provider == (choice.Provider ?? declared.Provider)) is { } store
            )
            {
                var key = new StateKind(store, choice.Type, declared.Name).KeyOf(choice.Keys[0]);
                var id = choice.Id ?? new(store.Provider, key);
                found.Add((id, (await ReadTargetAsync(call, id), declared.Type)));
            }
        }

        var matching = found.FindAll(one => one.Value.Target.ETag == etag);
        return found.Count > 0
            ? choice.Single(matching.Count > 0 ? matching : found)
            : throw new AdminException(
                409,
                $"No class of the grain type '{choice.Type}' in this silo declares such a state "
                    + "in a Raft provider, so the JSON cannot be checked against its type. Nothing was "
                    + "written. Use a silo that has the class, or restore the state from a backup."
                    + TypedGrainType.Hint(choice.Forms, choice.Type)
            );
    }

    private static async Task<Target> ReadTargetAsync(AdminCall call, StateId id)
    {
        var store = StateStore.Select(call.Silo.Services, id.Provider).Single();
        return new Target(store, id, await store.Access.ReadForChangeAsync(StateStore.IdOf(id.Key), call.Aborted));
    }

    private static void RequireETag(Target target, string etag)
    {
        if (target.ETag != etag)
        {
            throw new AdminException(
                409,
                target.ETag == NoState
                    ? $"The state does not exist, so nothing was written. To create it, give the ETag '{NoState}'."
                    : $"The state does not have the ETag '{etag}', so nothing was written. Read it again."
            );
        }
    }

    public static async Task<byte[]> ReadBodyAsync(AdminCall call)
    {
        if (call.Context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
        {
            limit.MaxRequestBodySize = null;
        }

        var reader = call.Context.Request.BodyReader;
        var read = await reader.ReadAtLeastAsync(MaxBodyBytes + 1, call.Aborted);
        var body = read.Buffer.Length > MaxBodyBytes ? null : read.Buffer.ToArray();
        reader.AdvanceTo(read.Buffer.End);
        return body ?? throw new AdminException(413, $"The body may have at most {MaxBodyBytes} bytes.");
    }

    /// <summary>Makes an active grain read its changed state. Returns what the caller should know.</summary>
    public static async Task<string> DeactivateAsync(StateStore store, GrainId grain)
    {
        var (wasActive, unreached) = await store.Access.DeactivateAsync([grain], CancellationToken.None);
        if (wasActive)
        {
            return " Its grain was active, and is deactivated so that it reads the state again.";
        }

        return unreached is []
            ? ""
            : $" If its grain is active on {MessageText.List(unreached)}, which did not answer, it keeps its copy in "
                + "memory until its next write fails with a conflict.";
    }

    private sealed record Target(StateStore Store, StateId Id, FoundState Found)
    {
        public bool Exists => Found.Presence is StatePresence.Exists;

        public string ETag => Exists ? Found.Precondition.ToETag()! : NoState;
    }
}
