var builder = DistributedApplication.CreateBuilder(args);

builder.AddRaftSilos<Projects.WebSilo>("shop", silos: 3, healthPath: "/ready");

await builder.Build().RunAsync();
