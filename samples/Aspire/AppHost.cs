var builder = DistributedApplication.CreateBuilder(args);

int[] numbers = [1, 2, 3];
var voters = string.Join(',', numbers.Select(number => $"s{number}=127.0.0.1:{11310 + number}"));

// One resource for each silo instead of WithReplicas: a silo's data belongs to its name, so the name must be stable.
// No silo may WaitFor another, because the cluster's first start needs all three.
foreach (var number in numbers)
{
    var name = $"s{number}";
    var siloPort = $"{11110 + number}";
    var console = $"http://127.0.0.1:{8090 + number}";
    builder
        .AddProject<Projects.WebSilo>(name, launchProfileName: null)
        .WithHttpEndpoint(port: 8000 + number)
        .WithHttpHealthCheck("/ready")
        .WithUrl(console, "Raft console")
        .WithEnvironment("Orleans__Name", name)
        .WithEnvironment("Orleans__Endpoints__AdvertisedIPAddress", "127.0.0.1")
        .WithEnvironment("Orleans__Endpoints__SiloPort", siloPort)
        .WithEnvironment("Orleans__Endpoints__GatewayPort", "0")
        .WithEnvironment("Orleans__Clustering__Voters", voters)
        .WithEnvironment("Orleans__Raft__DataDirectory", Path.Combine(builder.AppHostDirectory, "raft-data", name))
        .WithEnvironment("Orleans__Raft__Admin__Url", console);
}

await builder.Build().RunAsync();
