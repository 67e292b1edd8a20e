using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Readers that take states out of a provider.</summary>
internal static class ExportScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_slow_reader_gets_its_whole_export(World world)
    {
        world.LimitDivisor = 256;
        using var silos = new Scene(world, 3, static orleans => orleans.AddNotes(groups: 1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        var text = new string('x', 400);
        await silos.WriteAllAsync(0, 20, text);
        await silos[1]
            .Process.CallAsync(async () =>
            {
                var texts = new List<string?>();
                await foreach (var record in CatalogOf(silos[1]).ExportAsync())
                {
                    texts.Add(record.GetState<Note>()!.Text);
                    await Task.Delay(texts.Count == 1 ? 1.5 * OpenViews.IdleLimit : default, Platform.Current.Time);
                }

                Assert.Equal(Enumerable.Repeat(text, 20), texts);
            });
    }

    private static IRaftStorageCatalog CatalogOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);
}
