using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Callers that add rows to the membership table through any silo. A read must have every row that was acknowledged or
/// read before it began, and none that was refused. A version has the same rows for all, and there is only one group.
/// </summary>
internal sealed class TableWorkload(SimVoters voters)
{
    private const string Prefix = "127.0.0.2:";

    private readonly HashSet<string> _stored = [];
    private readonly HashSet<string> _refused = [];
    private readonly Dictionary<long, string> _versions = [];
    private Guid _group;
    private int _rows;

    /// <summary>While set, the callers make no calls, which would conflict with a silo's own write.</summary>
    public bool IsPaused { get; set; }

    private World World => voters.Site.World;

    public async Task RunAsync()
    {
        while (true)
        {
            await World.WaitAsync(World.Random.Between(Millis(100), Seconds(4)));
            if (!IsPaused && World.Random.Pick(voters.Running.Where(static one => one.IsActive)) is { } silo)
            {
                await TryAddAsync(silo);
            }
        }
    }

    /// <summary>A linearizable read; null if it has failed.</summary>
    public async Task<TableView?> TryReadAsync(SimVoter silo)
    {
        string[] before = [.. _stored];
        if (
            await TryCallAsync(silo, token => silo.Node.Client.ReadAsync(isLinearizable: true, token))
            is not
            (true, { } view)
        )
        {
            return null;
        }

        _group = _group == Guid.Empty ? view.Group : _group;
        Require(view.Group == _group, $"{silo.Name} has read the table of a second group");
        Require(before.All(view.Rows.ContainsKey), $"{silo.Name} has read a table that lacks a stored row");
        Require(!_refused.Any(view.Rows.ContainsKey), $"{silo.Name} has read a row that was refused");
        var rows = string.Join(' ', view.Rows.Values.Select(static row => $"{row.Silo}={row.Status}"));
        _versions.TryAdd(view.VersionETag, rows);
        Require(_versions[view.VersionETag] == rows, $"{silo.Name} has read other rows under version {view.Version}");
        _stored.UnionWith(view.Rows.Keys);
        return view;
    }

    /// <summary>Whether a further row was acknowledged.</summary>
    public async Task<bool> TryAddAsync(SimVoter silo)
    {
        if (await TryReadAsync(silo) is not { } view)
        {
            return false;
        }

        var row = $"{Prefix}{++_rows}@1";
        var insert = new TableCommand
        {
            Kind = TableCommandKind.Insert,
            Row = new SiloRow { Silo = row, Status = SiloRow.Dead },
            Version = view.Version + 1,
            VersionETag = view.VersionETag,
        };
        var (isAnswered, result) = await TryCallAsync(silo, token => silo.Node.Client.ChangeAsync(insert, token));
        World.Tell($"{silo.Name} adds {row}: {(isAnswered ? result : "unknown")}", isDetail: true);
        if (isAnswered)
        {
            (result is TableResult.Done ? _stored : _refused).Add(row);
        }

        return isAnswered && result is TableResult.Done;
    }

    private static void Require(bool condition, string violation)
    {
        if (!condition)
        {
            throw new ViolationException(violation);
        }
    }

    private static async Task<(bool IsAnswered, T? Result)> TryCallAsync<T>(
        SimVoter silo,
        Func<CancellationToken, Task<T>> call
    )
    {
        try
        {
            return (true, await silo.Process.CallAsync(() => silo.Node.RunAsync(call, whenStopping: null, default)));
        }
        catch (Exception exception) when (exception is TableUnavailableException or ProcessKilledException)
        {
            return (false, default);
        }
    }
}
