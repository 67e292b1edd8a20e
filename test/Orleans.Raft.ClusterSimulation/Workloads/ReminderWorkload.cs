using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Registers, reads and removes reminders. A reminder's value is its period.</summary>
internal sealed class ReminderWorkload(SimCluster cluster, Load load, string round)
    : RegisterWorkload(
        cluster,
        load,
        $"{round}reminder",
        Keys.Choose(cluster, round, count: 16, (cluster.Mix.Groups + 1) / 2, SlotOf),
        callers: 2
    )
{
    private const string Name = "alarm";

    protected override Func<string, Task> NewCaller(SimSilo silo) =>
        key => Random.Percent(50) ? UpsertAsync(silo, key) : ReadAndRemoveAsync(silo, key);

    protected override async Task<List<(string Key, string Value)>> ReadAllAsync(SimSilo silo)
    {
        // The whole ring, from some point around to itself.
        var point = (uint)Random.NextInt64(uint.MaxValue);
        var all = await TableOf(silo).ReadRows(point, point, Load.NextToken());
        return [.. all.Reminders.Select(static one => ($"{one.GrainId.Key}", ValueOf(one)!))];
    }

    private static int SlotOf(string key) => (int)(GrainId.Create(Name, key).GetUniformHashCode() >> RowKey.SlotShift);

    private static IReminderTable TableOf(SimSilo silo) => silo.Services.GetRequiredService<IReminderTable>();

    private static string? ValueOf(ReminderEntry? entry) => entry is null ? null : $"v{entry.Period.TotalSeconds}";

    private async Task UpsertAsync(SimSilo silo, string key)
    {
        var write = Begin(RegisterAction.Write, silo, NewValue());
        var entry = new ReminderEntry
        {
            GrainId = GrainId.Create(Name, key),
            ReminderName = Name,
            StartAt = DateTime.UnixEpoch,
            Period = Seconds(int.Parse(write.Value![1..])),
        };
        End(
            key,
            write,
            await Outcomes.OfAsync(silo.Process.CallAsync(() => TableOf(silo).UpsertRow(entry, Load.NextToken())))
        );
    }

    private async Task ReadAndRemoveAsync(SimSilo silo, string key)
    {
        var (read, grain) = (Begin(RegisterAction.Read, silo), GrainId.Create(Name, key));
        var reading = silo.Process.CallAsync(() => TableOf(silo).ReadRow(grain, Name, Load.NextToken()));
        var outcome = await Outcomes.OfAsync(reading);
        var found = outcome is Outcome.Done ? reading.Result : null;
        End(key, read with { Value = ValueOf(found) }, outcome);
        if (found is not null && Random.Percent(50))
        {
            var removal = Begin(RegisterAction.CompareAndDelete, silo) with { Expected = ValueOf(found) };
            var removing = silo.Process.CallAsync(() =>
                TableOf(silo).RemoveRow(grain, Name, found.ETag!, Load.NextToken())
            );
            outcome = await Outcomes.OfAsync(removing);
            End(key, removal, outcome is Outcome.Done && !removing.Result ? Outcome.Conflict : outcome);
        }
    }
}
