using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// What changes a provider's <see cref="ReleaseHistory"/> while its silos run: a restore, and an operator.
/// </summary>
internal sealed class HistoryChanges(Release release, GroupRouter router)
{
    private readonly HistoryStore _store = new(router);

    /// <summary>Checks the history of a backup. Returns it as it is to be restored.</summary>
    /// <param name="encoded">The history that the backup has.</param>
    /// <param name="records">The backup's records, which are read only if a change may affect them.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    /// <exception cref="RaftException">This release would misread some of the records.</exception>
    public async Task<ReleaseHistory> CheckBackupAsync(
        ReadOnlyMemory<byte> encoded,
        Func<IAsyncEnumerable<RaftStateRecord>> records,
        CancellationToken cancellationToken
    )
    {
        var writer = await release.Serializers.PredictAsync(RaftReadOptions.Linearizable, cancellationToken);
        var search = new StateSearch(kind =>
            records()
                .Where(one => release.Opened.MayBeOf(kind, one.GrainId.Type, one.StateName))
                .Select(static one => new StoredPayload(one.SerializerId, Layout: 0, one.Payload))
        );
        var check = await release.CheckAsync(ReleaseHistory.Decode(encoded), writer, search);
        await release.Writers.CheckAsync(check, writer, search, serializer =>
            records()
                .Where(one => one.SerializerId.IsVersionOf(serializer))
                .Select(static one => new RaftStateId(one.GrainId, one.StateName))
        );

        // On one line, because the tool escapes the line breaks in a silo's answer.
        return check.Refusal is { } refusal
            ? throw new RaftException(
                $"This release would misread states that the backup has for '{release.Provider}'. Restore it "
                    + "with the release that "
                    + $"wrote it, or change this one. {refusal.ReplaceLineEndings(" ")} Nothing was restored."
            )
            : check.History;
    }

    /// <summary>Adds the history of a backup, before its states are written. It may be repeated.</summary>
    public Task RestoreAsync(ReleaseHistory restored, CancellationToken cancellationToken) =>
        _store.ChangeAsync(history => history.After(restored), cancellationToken);

    /// <summary>
    /// Lets all silos drop or misread the values that one change concerns. False if no layout has its place.
    /// </summary>
    public async Task<bool> AcceptLossAsync(string change, CancellationToken cancellationToken)
    {
        var place = change[..Math.Max(0, change.LastIndexOf('@'))];
        var isKnown = false;
        await _store.ChangeAsync(Accept, cancellationToken);
        return isKnown;

        ReleaseHistory Accept(ReleaseHistory history)
        {
            isKnown = history.Kinds.Any(kind => kind.AllLayouts.Any(one => Has(one, place)));
            return history.Kinds.Aggregate(history, (changed, kind) =>
                changed.With(kind with { Layouts = kind.Layouts?.Select(AcceptIn).ToArray() })
            );
        }

        StateLayout AcceptIn(StateLayout layout) =>
            Has(layout, place) ? layout with { Accepted = [.. (layout.Accepted ?? []).Union([change])] } : layout;
    }

    private static bool Has(StateLayout layout, string place)
    {
        if (layout.Class == place || layout.Types.ContainsKey(place))
        {
            return true;
        }

        var dot = place.LastIndexOf('.');
        if (dot <= 0 || !layout.Types.TryGetValue(place[..dot], out var owner))
        {
            return false;
        }

        var name = place[(dot + 1)..];
        return owner.AllMembers.Any(one => one.Name == name) || (owner.Values ?? []).Any(one => one.Name == name);
    }
}
