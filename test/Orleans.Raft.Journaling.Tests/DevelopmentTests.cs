using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Journaling.Json;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>In the environment Development, as under Aspire, the host validates all services and their scopes.</summary>
public sealed class DevelopmentTests
{
    [Fact]
    public async Task A_silo_with_many_features_starts_and_works()
    {
        var ports = LoopbackPorts.Take(3);
        var builder = Host.CreateApplicationBuilder(
            new HostApplicationBuilderSettings { EnvironmentName = Environments.Development }
        );
        builder.Logging.ClearProviders();
        builder.Configuration["Orleans:Raft:Admin:Url"] = $"http://127.0.0.1:{ports[2]}";
        builder.Services.AddHealthChecks().AddRaft().AddRaftDurableJobs();
        builder.UseOrleans(silo =>
            silo.UseLocalhostClustering(ports[0], ports[1])
                .AddRaft(static raft => raft.InMemory = true)
                .AddRaftGrainStorage("raft", static storage => storage.Groups = 1)
                .AddRaftStreams("events", static streams => streams.Groups = 1)
                .UseRaftReminderService(static reminders => reminders.Groups = 1)
                .AddRaftJournalStorage(static journals => journals.Groups = 1)
                .UseJsonJournalFormat(LedgerJson.Default)
                .UseRaftDurableJobs()
                .AddRaftAdmin()
        );
        using var host = builder.Build();
        await host.StartAsync();
        try
        {
            var ledger = host.Services.GetRequiredService<IGrainFactory>().GetGrain<ILedgerGrain>("a");
            await ledger.AddAsync(1);
            Assert.Equal("1;1;1", await ledger.DescribeAsync());
        }
        finally
        {
            await host.StopAsync();
        }
    }
}
