using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;

var builder = Host.CreateApplicationBuilder(args);
builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Orleans.Runtime", LogLevel.Error); // Less output.
builder.Configuration["Orleans:Raft:DataDirectory"] ??= "raft-data/silo"; // For this trial only, not for your own silos.
builder.UseOrleans(silo => silo.UseRaft());
using var host = builder.Build();
await host.StartAsync();
var counter = host.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounter>("runs");
Console.WriteLine($"Run number {await counter.Add()}.");
await host.StopAsync();

public interface ICounter : IGrainWithStringKey
{
    Task<int> Add();
}

public sealed class Counter([PersistentState("count")] IPersistentState<Count> count) : Grain, ICounter
{
    public async Task<int> Add()
    {
        count.State.Value++;
        await count.WriteStateAsync();
        return count.State.Value;
    }
}

[GenerateSerializer]
public sealed class Count
{
    [Id(0)]
    public int Value { get; set; }
}
