using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Reminders;

[Trait("Pace", "Light")]
public sealed class ReminderConfigurationTests : IDisposable
{
    private readonly TemporaryDirectory _data = new();

    public void Dispose() => _data.Dispose();

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task Configuration_alone_adds_reminders_that_are_there_after_a_restart()
    {
        var grain = GrainId.Create("cart", "42");
        string? written = null;
        for (var start = 1; start <= 2; start++)
        {
            using var host = Build("3");
            using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60));
            await host.StartAsync(timeout.Token);
            Assert.Equal(3, host.Services.GetRequiredService<IOptions<RaftReminderOptions>>().Value.Groups);
            Assert.Equal(3, await CountGroupsAsync(host));
            var table = host.Services.GetRequiredService<IReminderTable>();
            Assert.Equal(written, (await table.ReadRow(grain, "r"))?.ETag);
            written = await table.UpsertRow(
                new ReminderEntry
                {
                    GrainId = grain,
                    ReminderName = "r",
                    StartAt = new DateTime(5000, 1, 1, 0, 0, 0, DateTimeKind.Utc),
                    Period = TimeSpan.FromDays(1),
                }
            );
            await host.StopAsync(timeout.Token);
        }
    }

    [Theory]
    [InlineData("Groups", "0")]
    [InlineData("Groups", "4097")]
    [InlineData("ReplicationFactor", "10")]
    [InlineData("RequestTimeout", "00:00:00.5")]
    [InlineData("RefreshTimeout", "00:06:00")]
    public void An_option_out_of_range_stops_the_start_and_is_named(string option, string value)
    {
        using var host = Build("3", (option, value));
        var error = Assert.Throws<OrleansConfigurationException>(() => host.Services.GetServices<IHostedService>());
        Assert.Contains($"RaftReminderOptions: {option} is {value}", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_grain_storage_with_the_name_of_the_reminders_groups_stops_the_start()
    {
        using var host = Build("3", orleans =>
            orleans.AddRaftGrainStorage("orleans-reminders", (RaftGrainStorageOptions _) => { })
        );
        var error = Assert.Throws<OrleansConfigurationException>(() => host.Services.GetServices<IHostedService>());
        Assert.Contains("Give it another name", error.Message, StringComparison.Ordinal);
    }

    private static Task<int> CountGroupsAsync(IHost host) =>
        host
            .Services.GetRequiredService<IRaftGroupFactory>()
            .CountGroupsAsync("orleans-reminders", CancellationToken.None)
            .AsTask();

    private IHost Build(string groups, params (string Option, string Value)[] more) => Build(groups, _ => { }, more);

    private IHost Build(string groups, Action<ISiloBuilder> configure, params (string Option, string Value)[] more)
    {
        var settings = new Dictionary<string, string?>
        {
            ["Orleans:Name"] = "s1",
            ["Orleans:Reminders:ProviderType"] = "Raft",
            ["Orleans:Reminders:Groups"] = groups,
            ["Orleans:Raft:DataDirectory"] = _data.Path,
        };
        foreach (var (option, value) in more)
        {
            settings[$"Orleans:Reminders:{option}"] = value;
        }

        var ports = SiloSet.FreePorts(2);
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection(settings);
        builder.UseOrleans(orleans => configure(orleans.UseLocalhostClustering(ports[0], ports[1])));
        return builder.Build();
    }
}
