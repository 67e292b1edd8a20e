namespace Orleans.Raft.Storage.Migration;

/// <summary>Looks for what would block a move, and changes no state.</summary>
internal sealed class MoveRehearsal(ProviderMove move, IProgress<RaftMoveReport>? progress)
{
    private readonly MovePass _pass = new(move, progress) { ExamplesPerCause = 3 };
    private readonly StorageProbe _probe = new(move);
    private readonly Lock _gate = new();
    private readonly Dictionary<StateClass, (RaftStateId Id, int Bytes)> _largest = [];

    public async Task<RaftMoveReport> RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _probe.FindFoldingAsync(cancellationToken);
        }
        catch (RaftException exception)
        {
            _pass.Fail(
                new(
                    null,
                    $"The state '{NonRaftStorage.MarkerName}', which a move needs, cannot be stored. {exception.Message}"
                )
            );
            return _pass.Report;
        }

        if (move.Declared.IsOutward)
        {
            await _pass.VisitAsync(
                move.Groups.ListAsync(MoveRows.Records, cancellationToken),
                VisitOwnAsync,
                cancellationToken
            );
            foreach (var (id, _) in _largest.Values)
            {
                await _pass.VisitAsync(AsyncEnumerable.Repeat(id, 1), VisitLargestAsync, cancellationToken);
            }
        }

        await _pass.VisitListedAsync(
            move.Declared.IsOutward ? move.Transfer.RequireKnownAsync : VisitListedAsync,
            cancellationToken
        );
        return _pass.Report with { Problems = [.. _pass.Report.Problems, .. _pass.FrequentCauses] };
    }

    private async Task<MoveOutcome> VisitListedAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var visit = await move.Transfer.RehearseAsync(id, type, cancellationToken);
        if (visit.States > 0)
        {
            await _probe.RequireExactKeyAsync(id, type, cancellationToken);
            await _probe.RequireOwnRowAsync(id, cancellationToken);
        }

        return visit;
    }

    private async Task<MoveOutcome> VisitOwnAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        await _probe.RequireOwnRowAsync(id, cancellationToken);
        var (_, visit) = await move.Transfer.ReadOwnAsync(id, type, cancellationToken);
        lock (_gate)
        {
            if (visit.Bytes > _largest.GetValueOrDefault(type).Bytes)
            {
                _largest[type] = (id, visit.Bytes);
            }
        }

        return visit;
    }

    private async Task<MoveOutcome> VisitLargestAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var (state, visit) = await move.Transfer.ReadOwnAsync(id, type, cancellationToken);
        try
        {
            if (state is not null)
            {
                await _probe.RequireRoomAsync(type, state, cancellationToken);
            }

            return MoveOutcome.Uncounted;
        }
        catch (RaftUnavailableException exception)
        {
            throw new RaftException(
                $"With {visit.Bytes} bytes in Raft it is the largest of its kind, and a copy could not be stored. {exception.Message}",
                exception
            );
        }
    }
}
