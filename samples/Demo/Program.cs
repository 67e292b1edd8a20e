using Demo;
using Samples;

// Three silo processes without a database, and a page that crashes them. This process starts the silos (DemoSilo.cs), serves
// the page, and passes all other requests to a silo that runs, as a load balancer would.
//   dotnet run --project samples/Demo [-- --urls http://127.0.0.1:5000 --data raft-data --silo-port 11111]
// In the environment Development, the console needs no token on this machine.
var builder = WebApplication.CreateBuilder(
    new WebApplicationOptions { Args = args, EnvironmentName = Environments.Development }
);
builder.Logging.SetMinimumLevel(LogLevel.Warning);
var data = Path.GetFullPath(builder.Configuration["data"] ?? "raft-data");
var firstPort = builder.Configuration.GetValue("silo-port", 11111);
if (builder.Configuration.GetValue<int?>("silo") is { } number)
{
    await DemoSilo.RunAsync(builder, data, firstPort, number);
    return;
}

builder.WebHost.UseUrls(builder.Configuration["urls"] ?? "http://127.0.0.1:5000");
await using var silos = new SiloProcesses(["--data", data, "--silo-port", $"{firstPort}"]);
Console.WriteLine($"Starting three silos, with their data in {data}.");
await silos.StartAsync();

await using var app = builder.Build();
app.MapGet("/", () => Results.File(Path.Combine(AppContext.BaseDirectory, "index.html"), "text/html"));
app.Map("/{**path}", silos.ForwardAsync);

// The page's buttons. Two of three silos are a majority, so writes stop while two are away.
using var switching = new SemaphoreSlim(1);
app.MapGet("/stopped", () => string.Join(',', silos.Stopped));
app.MapGet("/starting", () => string.Join(',', silos.Starting));
app.MapPut("/stopped/{name?}", (string? name, CancellationToken aborted) => SwitchAsync(name, kill: false, aborted));
app.MapPut("/crashed/{name}", (string name, CancellationToken aborted) => SwitchAsync(name, kill: true, aborted));

await app.StartAsync();
Console.WriteLine($"Open {app.Urls.First()} in a browser. The console is at /admin. Ctrl-C ends the demo.");
await app.WaitForShutdownAsync();

// Ends the named silo. Without a name, it starts the silos that are away.
async Task<IResult> SwitchAsync(string? name, bool kill, CancellationToken aborted)
{
    if (name is not null && !ThreeSilos.Names.Contains(name))
    {
        return Results.NotFound("The silos are s1, s2 and s3.");
    }

    await switching.WaitAsync(aborted);
    try
    {
        await (name is null ? silos.StartAsync() : silos.EndAsync(Array.IndexOf(ThreeSilos.Names, name), kill));
        return Results.NoContent();
    }
    finally
    {
        switching.Release();
    }
}
