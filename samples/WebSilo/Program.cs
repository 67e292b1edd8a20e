using Microsoft.AspNetCore.Diagnostics.HealthChecks;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Hosting;
using WebSilo;

var builder = WebApplication.CreateBuilder(args);

// The silo's name, addresses, secret and directory come from its environment. Without them, as after a plain
// "dotnet run", it is a cluster of one. appsettings.json has the service's id, and adds the counter's named provider.
builder.UseOrleans(silo => silo.UseRaft().AddRaftAdmin());
builder.Services.AddHealthChecks().AddRaft().AddRaftClustering();

var app = builder.Build();
app.MapHealthChecks("/live", new HealthCheckOptions { Predicate = check => check.Tags.Contains("live") });
app.MapHealthChecks("/traffic", new HealthCheckOptions { Predicate = check => check.Tags.Contains("traffic") });
app.MapHealthChecks(
    "/ready",
    new HealthCheckOptions
    {
        Predicate = check => check.Tags.Contains("ready"),

        // A voter without a vote is only degraded, but a rolling update must wait for it.
        ResultStatusCodes = { [HealthStatus.Degraded] = StatusCodes.Status503ServiceUnavailable },
    }
);

// The application: put your own grains and routes here.
app.MapGet("/counters/{name}", (string name, IGrainFactory grains) => grains.GetGrain<ICounterGrain>(name).Get());
app.MapPost("/counters/{name}", (string name, IGrainFactory grains) => grains.GetGrain<ICounterGrain>(name).Add());

await app.RunAsync();
