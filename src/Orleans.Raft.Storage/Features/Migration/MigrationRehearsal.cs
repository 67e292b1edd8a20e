namespace Orleans.Raft.Storage.Migration;

/// <summary>Looks for what would block a move, and changes no state.</summary>
internal sealed class MigrationRehearsal(ProviderMigration migration, IProgress<RaftMoveReport>? progress)
{
    private readonly MigrationPass _pass = new(migration, progress) { ExamplesPerCause = 3 };
    private readonly StorageProbe _probe = new(migration);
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

        if (migration.Declared.IsOutward)
        {
            await _pass.VisitAsync(
                migration.Groups.ListAsync(MigrationRows.Records, cancellationToken),
                VisitOwnAsync,
                cancellationToken
            );
            foreach (var (id, _) in _largest.Values)
            {
                await _pass.VisitAsync(AsyncEnumerable.Repeat(id, 1), VisitLargestAsync, cancellationToken);
            }
        }

        await _pass.VisitListedAsync(
            migration.Declared.IsOutward ? migration.Transfer.RequireKnownAsync : VisitListedAsync,
            cancellationToken
        );
        return _pass.Report with { Problems = [.. _pass.Report.Problems, .. _pass.FrequentCauses] };
    }

    private async Task<MigrationOutcome> VisitListedAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var visit = await migration.Transfer.RehearseAsync(id, type, cancellationToken);
        await (visit.States > 0 ? _probe.RequireExactKeyAsync(id, type, cancellationToken) : Task.CompletedTask);
        await (visit.States > 0 ? _probe.RequireOwnRowAsync(id, cancellationToken) : Task.CompletedTask);
        return visit;
    }

    private async Task<MigrationOutcome> VisitOwnAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        await _probe.RequireOwnRowAsync(id, cancellationToken);
        var (_, visit) = await migration.Transfer.ReadOwnAsync(id, type, cancellationToken);
        lock (_gate)
        {
            if (visit.Bytes > _largest.GetValueOrDefault(type).Bytes)
            {
                _largest[type] = (id, visit.Bytes);
            }
        }

        return visit;
    }

    private async Task<MigrationOutcome> VisitLargestAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var (state, visit) = await migration.Transfer.ReadOwnAsync(id, type, cancellationToken);
        try
        {
            await (state is null ? Task.CompletedTask : _probe.RequireRoomAsync(type, state, cancellationToken));
            return MigrationOutcome.Uncounted;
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
