using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Streams;
using Samples;
using WebSilo;

namespace Demo;

/// <summary>One silo with the application's routes and the console. It runs until its standard input ends.</summary>
internal static class DemoSilo
{
    /// <summary>Begins the line with the silo's address.</summary>
    public const string Ready = "Ready at ";

    private static readonly RaftIndex<Visit> ByNumber = RaftIndex
        .For<VisitGrain, Visit>("visit")
        .On("by-number", visit => visit.Number);

    public static async Task RunAsync(WebApplicationBuilder builder, string data, int firstPort, int number)
    {
        builder.Logging.SetMinimumLevel(LogLevel.Error).AddSimpleConsole(console => console.SingleLine = true);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.UseOrleans(silo =>
        {
            // Each silo's other two ports are 100 and 200 below its voter's.
            var names = ThreeSilos.Names;
            silo.UseRaft(raft =>
            {
                raft.Name = names[number];
                raft.Voters = string.Join(',', names.Select((name, i) => $"{name}=127.0.0.1:{firstPort + 200 + i}"));
                raft.DataDirectory = Path.Combine(data, names[number]);
                raft.ServiceId = "sample";
            });
            silo.Configure<ClusterOptions>(cluster => cluster.ClusterId = "sample");
            silo.AddRaftGrainStorage("raft", storage =>
            {
                // So little data would stay in one group. With three, each silo leads one.
                storage.Groups = 3;
                storage.Indexes.Add(ByNumber);
            });
            silo.AddRaftStreams(
                "events",
                streams => streams.Groups = 2,
                stream => stream.ConfigureStreamPubSub(StreamPubSubType.ImplicitOnly)
            );
            silo.ConfigureRaftBackups(backups =>
            {
                backups.Directory = Directory.CreateDirectory(Path.Combine(data, "backups")).FullName;
                backups.Interval = TimeSpan.FromDays(1);
                backups.IncrementInterval = TimeSpan.FromMinutes(1);
            });
        });

        await using var app = builder.Build();
        var grains = app.Services.GetRequiredService<IGrainFactory>();
        var states = app.Services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
        app.MapRaftAdmin("/admin");
        app.MapGet("/counters/{name}", (string name) => grains.GetGrain<ICounterGrain>(name).Get());
        app.MapPost("/counters/{name}", (string name) => grains.GetGrain<ICounterGrain>(name).Add());
        app.MapPost("/visits", async () =>
        {
            var next = await grains.GetGrain<ICounterGrain>("demo").Add();
            await grains.GetGrain<IVisitGrain>(next).Record();
            return next;
        });

        // A query reads what a majority has stored, and asks no grain.
        app.MapGet("/visits", async (long from) =>
            (await states.Query(ByNumber).Between(from, long.MaxValue).ToPageAsync(1000)).Items.Select(one =>
                one.State.Number
            )
        );

        _ = Task.Run(() =>
        {
            Console.In.ReadToEnd();
            app.Lifetime.StopApplication();
        });
        app.Lifetime.ApplicationStarted.Register(() => Console.WriteLine(Ready + app.Urls.First()));
        await app.RunAsync();
    }
}
