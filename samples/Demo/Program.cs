using Orleans.Hosting;
using Samples;
using WebSilo;

// Counters on three silos, without a database. Stop a silo on the page, and keep counting.
// The grain is in ../WebSilo/CounterGrain.cs, and the silos' names and addresses are in ../Shared/ThreeSilos.cs.
//   dotnet run --project samples/Demo [-- --urls http://127.0.0.1:5000 --data raft-data --silo-port 11111]
var builder = WebApplication.CreateBuilder(args);
builder.Logging.SetMinimumLevel(LogLevel.Warning);
builder.WebHost.UseUrls(builder.Configuration["urls"] ?? "http://127.0.0.1:5000");
var data = Path.GetFullPath(builder.Configuration["data"] ?? "raft-data");

await using var silos = new ThreeSilos(data, builder.Configuration.GetValue("silo-port", 11111), silo =>
    silo.AddRaftGrainStorage("raft", storage => storage.DeactivateOnFailedWrite = true).AddRaftAdmin()
);
Console.WriteLine($"Starting three silos, with their data in {data}.");
await silos.StartAsync();

// Requests go to a silo that runs. In production, each silo is a process, and a load balancer chooses.
string? stopped = null;
IServiceProvider RunningSilo() => silos[stopped == "s1" ? 1 : 0];
ICounterGrain Counter(string name) => RunningSilo().GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>(name);

// The application, and the console.
await using var app = builder.Build();
app.MapGet("/", () => Results.File(Path.Combine(AppContext.BaseDirectory, "index.html"), "text/html"));
app.MapGet("/counters/{name}", (string name) => Counter(name).Get());
app.MapPost("/counters/{name}", (string name) => Counter(name).Add());
app.MapRaftAdmin("/admin", RunningSilo);

// The page's buttons. Two of three silos are a majority, so one can be stopped at a time.
using var switching = new SemaphoreSlim(1);
app.MapGet("/stopped", () => stopped ?? "");
app.MapPut("/stopped/{name?}", StopOnlyAsync);

await app.StartAsync();
Console.WriteLine($"Open {app.Urls.First()} in a browser. The console is at /admin. Ctrl-C ends the demo.");
await app.WaitForShutdownAsync();

// Starts the silo that is stopped, and then stops the named one, if any.
async Task<IResult> StopOnlyAsync(string? name, CancellationToken aborted)
{
    if (name is not null && !ThreeSilos.Names.Contains(name))
    {
        return Results.NotFound("The silos are s1, s2 and s3.");
    }

    await switching.WaitAsync(aborted);
    try
    {
        if (stopped is not null)
        {
            await silos.StartAsync(Array.IndexOf(ThreeSilos.Names, stopped));
        }

        stopped = name;
        if (name is not null)
        {
            await silos.StopAsync(Array.IndexOf(ThreeSilos.Names, name));
        }

        return Results.NoContent();
    }
    finally
    {
        switching.Release();
    }
}
