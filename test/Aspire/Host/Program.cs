// Runs three silos and a client under Aspire's orchestrator, and prints what it finds. The argument is the first port.
using System.Globalization;
using Aspire.Hosting.Testing;

var port = int.Parse(args[0], CultureInfo.InvariantCulture);
var builder = DistributedApplication.CreateBuilder(
    new DistributedApplicationOptions
    {
        Args = ["--environment", "Development"],
        DisableDashboard = true,
        AllowUnsecuredTransport = true,
    }
);
var data = Path.Combine(builder.AppHostDirectory, "raft-data");
if (Directory.Exists(data))
{
    Directory.Delete(data, recursive: true);
}

var shop = builder.AddRaftSilos<Projects.WebSilo>("shop", silos: 3, healthPath: "/ready", port);
foreach (var one in shop.Silos)
{
    one.WithEnvironment("Orleans__Raft__AllowClientManagement", "true");
}

builder.AddProject<Projects.AspireClient>("client").WithReference(shop);
try
{
    builder.AddRaftSilos<Projects.WebSilo>("other", firstPort: port + 11);
}
catch (InvalidOperationException exception)
{
    Console.WriteLine(exception.Message);
}

// This app host is never started.
var plain = DistributedApplication.CreateBuilder().AddRaftSilos<Projects.WebSilo>("plain");
var endpoints = plain.Silos.Count(static one => one.GetEndpoint("http").Exists);
Console.WriteLine($"Without a health path, {endpoints} silos have an endpoint.");

await using var app = builder.Build();
using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));
await app.StartAsync(limit.Token);
var client = await app.ResourceNotifications.WaitForResourceAsync(
    "client",
    static found =>
        found.Snapshot.ExitCode is not null && KnownResourceStates.TerminalStates.Contains(found.Snapshot.State?.Text),
    limit.Token
);
Console.WriteLine($"The client has found {client.Snapshot.ExitCode} silos.");

using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
(await http.PostAsync(CounterOn(0), null, limit.Token)).EnsureSuccessStatusCode();
Console.WriteLine($"The counter is {await http.GetStringAsync(CounterOn(1), limit.Token)}.");
var silo = await app.ResourceNotifications.WaitForResourceHealthyAsync("shop-s3", limit.Token);
var environment = silo.Snapshot.EnvironmentVariables.Single(static one => one.Name == "DOTNET_ENVIRONMENT");
Console.WriteLine($"The silos run in {environment.Value}.");
var console = silo.Snapshot.Urls.Single(static url => url.DisplayProperties.DisplayName == "Raft console").Url;
Console.WriteLine($"The console answers {(await http.GetAsync(new Uri(console), limit.Token)).StatusCode}.");
Console.WriteLine($"{Directory.GetDirectories(Path.Combine(data, "shop")).Length} silos have a directory.");

// A test of the same app host, while the developer's cluster runs.
await using var testing = DistributedApplicationTestingBuilder.Create();
var tested = testing.AddRaftSilos<Projects.WebSilo>("shop", silos: 1, healthPath: "/ready", port).Silos[0];
await using var test = await testing.BuildAsync(limit.Token);
await test.StartAsync(limit.Token);
await test.ResourceNotifications.WaitForResourceHealthyAsync("shop-s1", limit.Token);
var fresh = await http.GetStringAsync(new Uri($"{tested.GetEndpoint("http").Url}/counters/visits"), limit.Token);
Console.WriteLine($"In a test, the counter is {fresh}.");
await test.StopAsync(limit.Token);
await app.StopAsync(limit.Token);

Uri CounterOn(int index) => new($"{shop.Silos[index].GetEndpoint("http").Url}/counters/visits");
