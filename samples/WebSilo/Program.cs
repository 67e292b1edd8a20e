using Microsoft.AspNetCore.Diagnostics.HealthChecks;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Hosting;
using WebSilo;

var builder = WebApplication.CreateBuilder(args);

// The providers are in appsettings.json. The silo's name, addresses and secrets come from its environment.
// Without a name and without voters, as after a plain "dotnet run" or "docker run", it is a cluster of one.
if (
    builder.Configuration["Orleans:Name"] is null
    && !builder.Configuration.GetSection("Orleans:Clustering:Voters").Exists()
)
{
    builder.Configuration["Orleans:Name"] = "s1";
    builder.Configuration["Orleans:Clustering:Voters"] = "s1=127.0.0.1:11311";
    builder.Configuration["Orleans:Endpoints:AdvertisedIPAddress"] ??= "127.0.0.1";
    builder.Configuration["Orleans:Endpoints:GatewayPort"] ??= "0";
    builder.Configuration["Orleans:Raft:Admin:Url"] ??= "http://127.0.0.1:8081";
}

builder.UseOrleans(silo => silo.AddRaftAdmin());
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
