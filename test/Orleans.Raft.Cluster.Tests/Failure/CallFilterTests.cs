using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

/// <summary>The application's grain call filters see Raft's calls between silos, too.</summary>
[Trait("Pace", "Waiting")]
public sealed class CallFilterTests
{
    private const string Cause = "UnauthorizedAccessException: No tenant.";

    private readonly WarningLines _warnings = new();

    [Fact]
    public async Task A_filter_that_rejects_the_bootstrap_is_named_by_errors_health_checks_and_one_log_line()
    {
        await using var silos = NewSilos(
            static (orleans, _) =>
                orleans.AddIncomingGrainCallFilter(static call => call.IsRaftInternalCall() ? Reject() : call.Invoke())
        );
        await silos.StartAsync(0, 1);

        await AssertNamedAsync(silos, "rejects Raft's calls");
        Assert.InRange(
            _warnings.Lines.Count(static line => line.StartsWith("Silos can't replicate", StringComparison.Ordinal)),
            1,
            2
        );
    }

    [Theory]
    [InlineData("incoming on the other silo", "filter on s2 rejects")]
    [InlineData("outgoing", "filter rejects")]
    [InlineData("outgoing, after an await", "filter rejects")]
    public async Task A_filter_that_rejects_only_batches_of_a_running_cluster_is_named_until_it_stops(
        string kind,
        string words
    )
    {
        var isRejecting = false;
        await using var silos = NewSilos(
            (orleans, silo) =>
            {
                if (kind.StartsWith("incoming", StringComparison.Ordinal))
                {
                    orleans.AddIncomingGrainCallFilter(call => silo == 1 && Rejects(call) ? Reject() : call.Invoke());
                    return;
                }

                orleans.AddOutgoingGrainCallFilter(async call =>
                {
                    if (kind != "outgoing" && Rejects(call))
                    {
                        await Task.Yield();
                    }

                    await (silo == 0 && Rejects(call) ? Reject() : call.Invoke());
                });
            }
        );
        await silos.StartAsync(0, 1);
        await silos.BecomeWholeAsync();

        Volatile.Write(ref isRejecting, true);
        await AssertNamedAsync(silos, words);

        Volatile.Write(ref isRejecting, false);
        await Until.AsyncTrue(() => CheckAsync(silos), static live => live.Status is HealthStatus.Healthy);
        await Until.AsyncTrue(() => SiloSet.GetAsync(silos.Group(0), "k"), static _ => true);

        bool Rejects(IGrainCallContext call) =>
            Volatile.Read(ref isRejecting) && call.MethodName == nameof(IRaftEndpoint.DeliverAsync);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_filter_that_lets_internal_calls_or_system_targets_pass_disturbs_nothing_and_still_guards_management(
        bool usesExtension
    )
    {
        await using var silos = NewSilos(
            (orleans, _) =>
                orleans.AddIncomingGrainCallFilter(call =>
                    call.TargetId.IsSystemTarget() || (usesExtension && call.IsRaftInternalCall())
                        ? call.Invoke()
                        : Reject()
                )
        );
        await silos.StartAsync(0, 1);
        await silos.BecomeWholeAsync();

        await SiloSet.SetAsync(silos.Group(0), "k", "v");
        var raft = silos[0].GetRequiredService<LocalRaft>().Opened;
        await Until.AsyncTrue(
            () => Task.FromResult(raft.Groups.Replicas.Count(replica => replica.IsOn(raft.Replicas.Scheduler))),
            static left => left == 0
        );
        await Assert.ThrowsAsync<UnauthorizedAccessException>(silos.Management(0).GetGroupsAsync);
        Assert.DoesNotContain(_warnings.Lines, static line => line.Contains("filter", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Activity_propagation_traces_other_calls_and_none_between_replicas_however_it_is_registered()
    {
        var spans = new ConcurrentQueue<string>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name.StartsWith("Microsoft.Orleans", StringComparison.Ordinal),
            Sample = static (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStarted = span => spans.Enqueue($"{span.Kind} {span.OperationName}"),
        };
        ActivitySource.AddActivityListener(listener);
        await using var silos = new SiloSet(2, (orleans, silo) =>
        {
            _ = silo == 0 ? orleans.AddActivityPropagation() : orleans;
            AddRaft(orleans);
            _ = silo == 1 ? orleans.AddActivityPropagation() : orleans;
        });
        await silos.StartAsync(0, 1);
        await silos.BecomeWholeAsync();

        await SiloSet.SetAsync(silos.Group(1), "k", "v");
        await silos.Management(0).GetGroupsAsync();

        Assert.Contains($"Client {nameof(IRaftManagementGrain)}/GetGroupsAsync", spans);
        Assert.Contains($"Server {nameof(IRaftManagementGrain)}/GetGroupsAsync", spans);
        Assert.DoesNotContain(spans, static span =>
            span.Contains($"{nameof(IRaftEndpoint)}/", StringComparison.Ordinal)
            || span.Contains($"{nameof(IReplicaGrain)}/", StringComparison.Ordinal)
        );
        Assert.DoesNotContain(_warnings.Lines, static line =>
            line.Contains("relies on internals", StringComparison.Ordinal)
        );
    }

    private static Task Reject() => throw new UnauthorizedAccessException("No tenant.");

    private static async Task<HealthReportEntry> CheckAsync(SiloSet silos) =>
        (await silos[0].GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raft"];

    private static async Task AssertNamedAsync(SiloSet silos, string words)
    {
        var live = await Until.AsyncTrue(
            () => CheckAsync(silos),
            static live => live.Description!.Contains(Cause, StringComparison.Ordinal)
        );
        Assert.Equal(HealthStatus.Degraded, live.Status);

        var failure = await Assert.ThrowsAnyAsync<Exception>(() => SiloSet.SetAsync(silos.Group(0), "k", "v"));
        Assert.True(failure is RaftUnavailableException or OutcomeUnknownException, $"{failure}");
        Assert.All([words, Cause, "IsRaftInternalCall"], part =>
            Assert.Contains(part, failure.Message, StringComparison.Ordinal)
        );
    }

    private SiloSet NewSilos(Action<ISiloBuilder, int> addFilter) => new(2, (orleans, silo) =>
        {
            AddRaft(orleans);
            addFilter(orleans, silo);
        });

    private void AddRaft(ISiloBuilder orleans)
    {
        orleans
            .AddRaft(SiloSet.InMemory(2))
            .AddRaftGroup<KeyValueMachine>(SiloSet.Family, static options =>
                (options.Groups, options.RequestTimeout) = (2, TimeSpan.FromSeconds(3))
            );
        orleans.Services.AddSingleton<ILoggerProvider>(_warnings).AddHealthChecks().AddRaft();
    }
}
