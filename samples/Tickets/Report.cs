using Orleans.Raft;

namespace Tickets;

public static class Report
{
    public static async Task RunAsync(string voters)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.UseOrleansClient(client =>
            client.UseRaft(raft =>
            {
                raft.ServiceId = "tickets";
                raft.Voters = voters;
            })
        );
        using var host = builder.Build();
        await host.StartAsync();

        var states = host.Services.GetRequiredService<IClusterClient>().GetRaftStateReader();
        var seats = states.Query(BoxOffice.ByOwner);
        Console.WriteLine($"{await seats.CountAsync()} seats are sold.");
        foreach (var (owner, cents) in await seats.GroupByNext<string>().SumAsync<long>("cents"))
        {
            Console.WriteLine($"{owner} has paid {cents} cents.");
        }

        await host.StopAsync();
    }
}
