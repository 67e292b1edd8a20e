using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Finds the stored states whose serializer this release lacks (docs/safety/states.md#state-samples).
/// </summary>
/// <remarks>
/// A layout shows a missing serializer only for its own kind of state. Orleans' own grains have none, and an opened
/// kind may not be recorded yet. So the history also has, for each grain type, the serializers that may have
/// written its states. A silo that lacks one of them searches all states once. It is refused if one needs that
/// serializer, and otherwise removes the entries. Orleans' binary serializer is always available, and has no entries.
/// </remarks>
/// <param name="release">The release.</param>
/// <param name="grainTypes">All grain types of this silo, also Orleans' own.</param>
internal sealed class SerializerCheck(Release release, IReadOnlySet<string> grainTypes)
{
    /// <summary>
    /// The name by which the loss of the states of a grain type is accepted that a serializer has written.
    /// </summary>
    public static string IdOf(string grainType, SerializerId serializer) => $"{grainType}@{serializer.Value:x5}";

    /// <summary>
    /// The history if these serializers may have written states of any grain type that this silo has.
    /// </summary>
    public ReleaseHistory Add(ReleaseHistory history, IEnumerable<SerializerId> used) =>
        history.WithWriters(
            history.AllWriters.Concat(
                from serializer in used
                where serializer != SerializerId.Binary && !serializer.IsNone
                from type in grainTypes
                select new StateWriter(type, serializer.Value)
            )
        );

    /// <summary>Adds its result to that of the classes.</summary>
    /// <param name="check">The result of the classes.</param>
    /// <param name="writer">The serializer with which this release writes.</param>
    /// <param name="search">Knows which serializers were looked for already.</param>
    /// <param name="writtenBy">Lists the stored states that a serializer has written.</param>
    public async Task CheckAsync(
        ReleaseCheck check,
        StateSerializer writer,
        StateSearch search,
        Func<SerializerId, IAsyncEnumerable<RaftStateId>> writtenBy
    )
    {
        if (check.Refusal is not null)
        {
            return;
        }

        var missing = check
            .History.AllWriters.Where(one =>
                grainTypes.Contains(one.GrainType) && release.Serializers.Find(new(one.Serializer)) is null
            )
            .ToArray();
        foreach (var serializer in missing.Select(static one => new SerializerId(one.Serializer)).Distinct())
        {
            if (await search.FindOnceAsync($"{serializer.Value}", () => FindAsync(serializer)) is { } state)
            {
                check.Refusals.Add(Explain(state, serializer));
                return;
            }
        }

        var history = check.History.WithWriters(check.History.AllWriters.Except(missing));
        check.History = Add(history, [writer.SerializerId]);

        async Task<RaftStateId?> FindAsync(SerializerId serializer)
        {
            await foreach (var state in writtenBy(serializer).Where(one => IsNeeded(one, serializer)))
            {
                return state;
            }

            return null;
        }
    }

    private static string ClassOf(RaftStateId state) => $"{GrainClasses.DefinitionOf(state.GrainId.Type)}";

    private bool IsNeeded(RaftStateId state, SerializerId serializer) =>
        grainTypes.Contains(ClassOf(state))
        && !release.Options.AcceptStateLoss.Contains(IdOf(ClassOf(state), serializer));

    private static string Explain(RaftStateId state, SerializerId serializer) =>
        $"State {state} was written by {serializer}, which this silo does not have.{Environment.NewLine}"
        + $"  - Register that serializer again as IGrainStorageSerializer, under any key.{Environment.NewLine}"
        + $"  - Or give such states up: {Release.HowToAccept([IdOf(ClassOf(state), serializer)])}.";
}
