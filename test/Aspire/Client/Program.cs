// A client that has only what the app host gives it. Its exit code is the number of silos.
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Raft;

var builder = Host.CreateApplicationBuilder();
builder.UseOrleansClient();
using var host = builder.Build();
await host.StartAsync();
var silos = await host.Services.GetRequiredService<IClusterClient>().GetGrain<IRaftManagementGrain>(0).GetSilosAsync();
await host.StopAsync();
return silos.Length;
