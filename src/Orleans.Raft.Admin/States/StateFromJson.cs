using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Admin;

/// <summary>
/// Turns JSON, in the form that <see cref="StateJson"/> shows, into the bytes of a state. JSON can hold less than
/// Orleans' serializer does, and a person who edits one value must not lose another unnoticed. So it rejects a type
/// that JSON cannot hold, a stored state that would not come back from its own JSON, and JSON of which the bytes would
/// not keep every value (docs/safety/console.md#states-by-hand).
/// </summary>
internal abstract class StateFromJson
{
    /// <summary>The converter for one type of state.</summary>
    public static StateFromJson For(Type type, StateSerializer serializer, IServiceProvider services) =>
        (StateFromJson)Activator.CreateInstance(typeof(Typed<>).MakeGenericType(type), serializer, services)!;

    /// <summary>The state's bytes.</summary>
    /// <param name="given">The JSON.</param>
    /// <param name="current">The bytes that are to be replaced, if there are any.</param>
    /// <param name="isExported">Whether the JSON is from an export, which has any null that a grain has stored.</param>
    /// <exception cref="AdminException">Something would be lost, or the JSON is not a state of this type.</exception>
    public abstract SerializedState Convert(JsonNode given, ReadOnlyMemory<byte>? current, bool isExported = false);

    /// <summary>Whether <see cref="Convert"/> takes a value, and makes a state of it that equals a record's.</summary>
    public abstract bool Restores(JsonElement value, RaftStateRecord record);

    private sealed class Typed<T>(StateSerializer writer, IServiceProvider services) : StateFromJson
    {
        private readonly IGrainStorageSerializer _serializer = writer;
        private readonly JsonSerializerOptions _options = StateJson.OptionsToRead(
            (id, type) =>
                (IAddressable)
                    services
                        .GetRequiredService<IGrainFactory>()
                        .GetGrain(
                            new GrainIdParseRepair(services.GetService<IClusterManifestProvider>()).Restore(
                                GrainId.Parse(id)
                            )
                        )
                        .AsReference(type)
        );

        private bool? _writesJson;

        public override bool Restores(JsonElement value, RaftStateRecord record)
        {
            try
            {
                var payload = Convert(JsonSerializer.SerializeToNode(value)!, current: null, isExported: true).Payload;
                return payload.ToMemory().Span.SequenceEqual(record.Payload.Span)
                    || StateComparison.AreAlike(record.GetState<T>(), _serializer.Deserialize<T>(payload));
            }
            catch (Exception)
            {
                // The value is refused, or a serializer or the state's own code has thrown.
                return false;
            }
        }

        public override SerializedState Convert(JsonNode given, ReadOnlyMemory<byte>? current, bool isExported = false)
        {
            // The JSON of such a serializer is shown as it is stored, and so it is read by that serializer.
            var isStoredAsJson = IsJson(current);
            if (!isStoredAsJson && (JsonRoundTripCheck.WhyUnfit(typeof(T)) ?? WhyUnfit(current)) is { } reason)
            {
                throw new AdminException(
                    409,
                    $"States of the type {typeof(T)} do not survive the round trip through JSON: {reason}. Nothing was "
                        + "written. Change the state in its grain, or restore it from a backup."
                );
            }

            BinaryData payload;
            JsonNode? kept;
            try
            {
                if (!isExported)
                {
                    JsonValues.RequireValues(given, typeof(T), isStoredAsJson);
                }

                given = JsonValues.SpellTimes(given, typeof(T))!;
                (payload, kept) = Store(given, isStoredAsJson);
            }
            catch (Exception exception)
            {
                // Serializers and the state's own constructors and properties may throw anything.
                throw new AdminException(400, $"The JSON is not a state of the type {typeof(T)}: {exception.Message}");
            }

            var known = new Dictionary<(string Path, string? Type, string Name), bool>();
            var loss = JsonInput.FindLoss(given, kept, IsKnown);
            if (loss is not null)
            {
                loss = JsonInput.FindLoss(
                    JsonValues.ToComparable(given, typeof(T)),
                    JsonValues.ToComparable(kept, typeof(T)),
                    IsKnown
                );
            }

            return loss is not null
                ? throw new AdminException(
                    400,
                    $"The JSON does not survive the round trip through {typeof(T)}: {loss}. Nothing was "
                        + "written. Correct "
                        + "that member, or remove it if the type does not store it."
                )
                : new SerializedState(writer.SerializerId, payload);

            bool IsKnown(JsonObject owner, string name)
            {
                var member = (JsonInput.ShapeOf(owner), owner["$type"]?.ToString(), name);
                if (!known.TryGetValue(member, out var isKnown))
                {
                    isKnown = JsonInput.IsRead(owner, name, changed => Try(() => Store(changed, isStoredAsJson).Kept!));
                    known[member] = isKnown;
                }

                return isKnown;
            }
        }

        private bool IsJson(ReadOnlyMemory<byte>? current)
        {
            if (writer.SerializerId.IsBinary)
            {
                return false;
            }

            if (current is { } bytes)
            {
                return StateJson.TryParse(bytes) is not null;
            }

            _writesJson ??=
                Try(() => writer.Serializer.Serialize(0)) is { } zero && StateJson.TryParse(zero) is not null;
            return _writesJson.Value;
        }

        // The bytes, and the JSON of what a grain would read from them.
        private (BinaryData Payload, JsonNode? Kept) Store(JsonNode given, bool isStoredAsJson)
        {
            var payload = _serializer.Serialize(Read(given, isStoredAsJson));
            var back = _serializer.Deserialize<T>(payload);
            return (
                payload,
                isStoredAsJson
                    ? JsonNode.Parse(_serializer.Serialize(back))
                    : JsonSerializer.SerializeToNode(back, _options)
            );
        }

        private T? Read(JsonNode given, bool isStoredAsJson) =>
            isStoredAsJson
                ? _serializer.Deserialize<T>(BinaryData.FromString(given.ToJsonString()))
                : given.Deserialize<T>(_options);

        private static TResult? Try<TResult>(Func<TResult> read)
            where TResult : class
        {
            try
            {
                return read();
            }
            catch (Exception)
            {
                // The callers have an answer for what a serializer cannot do, whatever it throws.
                return null;
            }
        }

        // A state that cannot be read has nothing to lose, and replacing it is a way to repair it.
        private string? WhyUnfit(ReadOnlyMemory<byte>? current)
        {
            if (current is not { } bytes || Try<object>(() => _serializer.Deserialize<T>(new(bytes))!) is not T stored)
            {
                return null;
            }

            try
            {
                var read = JsonSerializer.Deserialize<T>(JsonSerializer.Serialize(stored, _options), _options);
                var back = _serializer.Deserialize<T>(_serializer.Serialize(read));
                var changed = StateComparison.FindChanged(stored, back, transient: []);
                return changed.Values.FirstOrDefault() is { } path
                    ? $"the stored state would come back changed at {path}"
                    : null;
            }
            catch (Exception exception)
            {
                return $"the stored state cannot be read back from its JSON ({exception.Message.TrimEnd('.')})";
            }
        }
    }
}
