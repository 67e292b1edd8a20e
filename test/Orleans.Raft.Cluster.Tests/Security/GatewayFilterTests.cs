using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;
using Orleans.Versions.Compatibility;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>What a client may do with Orleans' own services (docs/safety/history.md#external-clients).</summary>
[Trait("Pace", "Light")]
public sealed class GatewayFilterTests
{
    private const string Events = "events";

    [Fact]
    public async Task A_client_uses_grains_streams_and_transactions_and_changes_no_service()
    {
        await using var silos = NewSilo(allowsManagement: false);
        await silos.StartAsync(0);
        using var host = ClientOf(silos[0]);
        await host.StartAsync();
        var client = host.Services.GetRequiredService<IClusterClient>();
        var (first, second) = (client.GetGrain<IGatedGrain>("first"), client.GetGrain<IGatedGrain>("second"));
        var management = client.GetGrain<IManagementGrain>(0);
        await first.RemindAsync();

        var reminders = ReminderServiceOf(silos[0], client);
        await AssertRejectedAsync(reminders.Stop);
        await AssertRejectedAsync(() => reminders.GetReminders(first.GetGrainId()));
        await AssertRejectedAsync(() => CommandAsync(client, PersistentStreamProviderCommand.StopAgents));
        await AssertRejectedAsync(() => management.SetCompatibilityStrategy(AllVersionsCompatible.Singleton));
        await AssertRejectedAsync(() => MembershipTableOf(silos[0], client).DeleteMembershipTableEntriesAsync("none"));
        await AssertRejectedAsync(() => client.GetGrain<IMemoryStorageGrain>(0).DeleteStateAsync<int>("key", null));
        var half = first.AsReference<ITransactionalResourceExtension>();
        await AssertRejectedAsync(() => half.Confirm("count", Guid.Empty, default));
        await AssertRejectedAsync(() => half.Cancel("count", Guid.Empty, default, TransactionalStatus.PresumedAbort));

        var received = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        var stream = client.GetStreamProvider(Events).GetStream<string>("news", "first");
        var subscription = await stream.SubscribeAsync((text, _) => Task.FromResult(received.TrySetResult(text)));
        await stream.OnNextAsync("hello");
        Assert.Equal("hello", await received.Task.WaitAsync(Until.Limit));
        await subscription.UnsubscribeAsync();

        var transactions = host.Services.GetRequiredService<ITransactionClient>();
        await transactions.RunTransaction(TransactionOption.Create, async () =>
        {
            await first.AddAsync(1);
            await second.AddAsync(2);
        });
        Assert.Single(await management.GetHosts(onlyActive: true));
        await management.ForceActivationCollection(TimeSpan.Zero);
        Assert.Equal((1, 2), (await first.AddAsync(0), await second.AddAsync(0)));
        Assert.Equal([1, 2], await first.CountToAsync(2).ToListAsync());
        await first.ReceiveReminder("bill", default);
        await first.OnCompletedAsync();
        await host.StopAsync();
    }

    [Fact]
    public async Task A_client_that_may_manage_stops_reminders_and_agents_and_the_status_is_degraded()
    {
        await using var silos = NewSilo(allowsManagement: true);
        await silos.StartAsync(0);
        using var host = ClientOf(silos[0]);
        await host.StartAsync();
        var client = host.Services.GetRequiredService<IClusterClient>();
        var checks = silos[0].GetRequiredService<HealthCheckService>();
        await Until.AsyncTrue(CheckAsync, static found => found.Status is HealthStatus.Healthy);

        await CommandAsync(client, PersistentStreamProviderCommand.StopAgents);
        await ReminderServiceOf(silos[0], client).Stop();
        await Until.AsyncTrue(CheckAsync, static found => Says(found, "The reminder service of s1 is stopped"));
        await ReminderServiceOf(silos[0], client).Start();
        await Until.AsyncTrue(CheckAsync, static found => Says(found, "No pulling agent runs on s1"));

        await CommandAsync(client, PersistentStreamProviderCommand.StartAgents);
        await Until.AsyncTrue(CheckAsync, static found => found.Status is HealthStatus.Healthy);
        await host.StopAsync();

        async Task<HealthReportEntry> CheckAsync() => (await checks.CheckHealthAsync()).Entries["raft"];

        static bool Says(HealthReportEntry found, string text) =>
            found.Status is HealthStatus.Degraded && found.Description!.Contains(text, StringComparison.Ordinal);
    }

    private static SiloSet NewSilo(bool allowsManagement) => new(1, (orleans, _) =>
        {
            orleans
                .AddRaft(SiloSet.InMemory(1))
                .AddRaft(raft => raft.AllowClientManagement = allowsManagement)
                .AddRaftGrainStorage("raft")
                .UseRaftReminderService()
                .AddRaftStreams(Events, static options => options.Groups = 1)
                .UseTransactions();
            orleans.Services.AddHealthChecks().AddRaft();
        });

    private static IHost ClientOf(IServiceProvider silo)
    {
        var cluster = silo.GetRequiredService<IOptions<ClusterOptions>>().Value;
        var gateway = silo.GetRequiredService<ILocalSiloDetails>().GatewayAddress.Endpoint.Port;
        return Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings())
            .UseOrleansClient(client =>
                client
                    .UseLocalhostClustering(gateway, cluster.ServiceId, cluster.ClusterId)
                    .AddRaftStreams(Events)
                    .UseTransactions()
            )
            .Build();
    }

    private static IReminderService ReminderServiceOf(IServiceProvider silo, IClusterClient client) =>
        client.GetGrain<IReminderService>(((IGrainContext)silo.GetRequiredService<IReminderService>()).GrainId);

    private static IMembershipTableSystemTarget MembershipTableOf(IServiceProvider silo, IClusterClient client)
    {
        var address = SiloAddress.New(silo.GetRequiredService<ILocalSiloDetails>().SiloAddress.Endpoint, 0);
        var id = SystemTargetGrainId.Create(SystemTargetGrainId.CreateGrainType("clustering.dev"), address);
        return client.GetGrain<IMembershipTableSystemTarget>(id.GrainId);
    }

    private static Task<object?[]> CommandAsync(IClusterClient client, PersistentStreamProviderCommand command) =>
        client
            .GetGrain<IManagementGrain>(0)
            .SendControlCommandToProvider<PersistentStreamProvider>(Events, (int)command);

    private static async Task AssertRejectedAsync(Func<Task> call) =>
        Assert.Contains(
            "AllowClientManagement is false",
            (await Assert.ThrowsAsync<RaftException>(call)).Message,
            StringComparison.Ordinal
        );
}

public interface IGatedGrain : IGrainWithStringKey, IRemindable, IAsyncObserver<string>
{
    Task RemindAsync();

    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int> AddAsync(int amount);

    IAsyncEnumerable<int> CountToAsync(int last);
}

[GenerateSerializer]
public sealed class GatedCount
{
    [Id(0)]
    public int Value { get; set; }
}

[Reentrant]
public sealed class GatedGrain([TransactionalState("count", "raft")] ITransactionalState<GatedCount> count)
    : Grain,
        IGatedGrain
{
    public Task RemindAsync() => this.RegisterOrUpdateReminder("bill", TimeSpan.FromDays(1), TimeSpan.FromDays(1));

    public Task<int> AddAsync(int amount) => count.PerformUpdate(state => state.Value += amount);

    public IAsyncEnumerable<int> CountToAsync(int last) => AsyncEnumerable.Range(1, last);

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;

    public Task OnNextAsync(string item, StreamSequenceToken? token = null) => Task.CompletedTask;

    public Task OnCompletedAsync() => Task.CompletedTask;

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
