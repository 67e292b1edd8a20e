using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Finds the stored states whose serializer this release lacks (docs/safety/states.md#state-samples).</summary>
/// <remarks>
/// A sample shows a missing serializer only for its own kind of state. Generic grains, states that are opened at run time
/// and Orleans' own grains have none. So the history also has, for each grain type, the serializers that may have written
/// its states. A silo that lacks one of them searches all states once. It is refused if one needs that serializer, and
/// otherwise removes the entries. Orleans' binary serializer is always available, and has no entries.
/// </remarks>
internal sealed class SerializerCheck(
    ReleaseSamples release,
    StateSerializers serializers,
    ISet<string> acceptedLosses,
    IServiceProvider services
)
{
    private HashSet<string> GrainTypes =>
        field ??= [
            .. from grain in services.GetService<IOptions<GrainTypeOptions>>()?.Value.Classes ?? []
            where !grain.IsAbstract
            select $"{services.GetRequiredService<GrainTypeResolver>().GetGrainType(grain)}",
        ];

    /// <summary>The history if these serializers may have written states of any grain type that this silo has.</summary>
    public ReleaseHistory Add(ReleaseHistory history, IEnumerable<SerializerId> used) =>
        history.WithWriters(
            history.AllWriters.Concat(
                from serializer in used
                where serializer != SerializerId.Binary && !serializer.IsNone
                from type in GrainTypes
                select new StateWriter(type, serializer.Value)
            )
        );

    /// <summary>Adds its result to that of the samples.</summary>
    /// <param name="check">The result of the samples.</param>
    /// <param name="writer">The serializer with which this release writes.</param>
    /// <param name="writtenBy">Lists the stored states that a serializer has written.</param>
    public async Task<ReleaseCheck> CheckAsync(
        ReleaseCheck check,
        StateSerializer writer,
        Func<SerializerId, IAsyncEnumerable<RaftStateId>> writtenBy
    )
    {
        if (check.Refusal is not null)
        {
            return check;
        }

        var missing = check
            .History.AllWriters.Where(one =>
                GrainTypes.Contains(one.GrainType) && serializers.Find(new(one.Serializer)) is null
            )
            .ToArray();
        foreach (var serializer in missing.Select(static one => new SerializerId(one.Serializer)).Distinct())
        {
            await foreach (var state in writtenBy(serializer).Where(IsNeeded))
            {
                return check with { Refusal = Explain(state, serializer) };
            }
        }

        var history = check.History.WithWriters(check.History.AllWriters.Except(missing));
        return check with { History = Add(history, [writer.SerializerId]) };
    }

    private static string ClassOf(RaftStateId state) => $"{GrainClasses.DefinitionOf(state.GrainId.Type)}";

    private bool IsNeeded(RaftStateId state) =>
        GrainTypes.Contains(ClassOf(state))
        && !acceptedLosses.Contains(ClassOf(state))
        && !release.States.Any(one =>
            one.GrainType == state.GrainId.Type
            && one.StateName == state.StateName
            && acceptedLosses.Contains(StateShapes.NameOf(one.Class))
        );

    private static string Explain(RaftStateId state, SerializerId serializer) =>
        $"State {state} was written by {serializer}, which this silo does not have.{Environment.NewLine}"
        + $"  - Register that serializer again as IGrainStorageSerializer, under any key.{Environment.NewLine}"
        + $"  - Or give such states up: add \"{ClassOf(state)}\" to RaftGrainStorageOptions.AcceptStateLoss.";
}
