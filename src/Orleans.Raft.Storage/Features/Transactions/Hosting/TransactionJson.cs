using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Options;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Lets System.Text.Json read who takes part in a transaction. Orleans' struct for that has no setters, so it would be
/// read as empty, and a participant that has restarted could not ask whether its transaction has committed.
/// </summary>
internal sealed class TransactionJson : IPostConfigureOptions<SystemTextJsonGrainStorageSerializerOptions>
{
    /// <inheritdoc/>
    public void PostConfigure(string? name, SystemTextJsonGrainStorageSerializerOptions options)
    {
        var json = options.JsonSerializerOptions;
        json.TypeInfoResolver = (json.TypeInfoResolver ?? new DefaultJsonTypeInfoResolver()).WithAddedModifier(
            AddSetters
        );
    }

    private static void AddSetters(JsonTypeInfo type)
    {
        if (type is not { Type.FullName: "Orleans.Transactions.ParticipantId", Kind: JsonTypeInfoKind.Object })
        {
            return;
        }

        var fields = type.Type.GetFields(StateComparison.Own);
        foreach (var property in type.Properties.Where(static one => one is { Set: null, AssociatedParameter: null }))
        {
            property.Set = Array.Find(fields, one => one.FieldType == property.PropertyType) is { } field
                ? field.SetValue
                : null;
        }
    }
}
