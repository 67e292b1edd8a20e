using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Testing;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>The scheduler of the leaders' work, on a silo that leads two groups and whose callers suffer.</summary>
public sealed class WorkQueueTests : IAsyncLifetime, IDisposable
{
    private static readonly WorkRules OneTurn = new("test", TimeSpan.FromSeconds(1)) { Turns = 1 };

    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private readonly ConcurrentQueue<(int Group, DateTimeOffset At)> _steps = new();
    private readonly WorkMonitor _monitor;
    private volatile RaftGroupId[] _led = [new("g", 0), new("g", 1)];
    private Task _running = Task.CompletedTask;

    public WorkQueueTests() => _monitor = ActivatorUtilities.CreateInstance<WorkMonitor>(_services);

    [Fact]
    public async Task A_step_that_hangs_is_canceled_and_loses_its_turn_but_is_not_overlapped()
    {
        var hanging = new TaskCompletionSource<StepResult>();
        var limit = CancellationToken.None;
        Start(OneTurn, (group, token) =>
        {
            limit = group == 0 ? token : limit;
            return group == 0 ? hanging.Task : Task.FromResult<StepResult>(default);
        });

        await AdvanceUntilAsync(() => limit.IsCancellationRequested, TimeSpan.FromSeconds(10));
        var before = StepsOf(1);
        await AdvanceUntilAsync(() => StepsOf(1) > before + 2, OneTurn.Interval);
        Assert.Equal(1, StepsOf(0));
        Assert.Equal(["g/0"], Assert.Single(_monitor.List()).Failing);

        hanging.SetResult(default);
        await AdvanceUntilAsync(() => StepsOf(0) > 1 && _monitor.List() is [{ Failing: [] }], OneTurn.Interval);
    }

    [Fact]
    public async Task Endless_work_shares_its_turn_and_ends_with_the_leadership()
    {
        Start(OneTurn, (_, _) => Task.FromResult(new StepResult(HasMore: true, Weight: 1, Pause: OneTurn.Interval)));
        await AdvanceUntilAsync(() => StepsOf(0) > 2 && StepsOf(1) > 2, OneTurn.Interval);
        Assert.Equal(2, Assert.Single(_monitor.List()).Busy);

        _led = [_led[1]];
        await AdvanceUntilAsync(() => _monitor.List() is [{ Groups: 1, Busy: 1 }], OneTurn.Interval);
    }

    [Fact]
    public async Task A_failed_step_is_reported_until_it_succeeds()
    {
        var failure = new Exception?[] { new InvalidOperationException("planned") };
        Start(OneTurn, (group, _) =>
            group == 1 && failure[0] is { } one ? throw one : Task.FromResult<StepResult>(default)
        );
        await AdvanceUntilAsync(() => StepsOf(1) > 2, OneTurn.Interval);
        Assert.Equal(["g/1"], Assert.Single(_monitor.List()).Failing);

        failure[0] = null;
        await AdvanceUntilAsync(() => _monitor.List() is [{ Failing: [] }], OneTurn.Interval);
    }

    [Fact]
    public async Task A_purge_rests_after_a_step()
    {
        StartPurge(firstStep: TimeSpan.FromMinutes(59));
        await AdvanceUntilAsync(() => StepsOf(0) > 1, TimeSpan.FromMilliseconds(100));
        Assert.True(_steps.ElementAt(1).At - _steps.First().At > TimeSpan.FromMinutes(59) + TimeSpan.FromSeconds(2));
    }

    [Fact]
    public async Task A_purge_stops_resting_after_an_hour()
    {
        StartPurge(firstStep: TimeSpan.FromMinutes(61));

        // Only the first round needs the clock, so a rest would not end.
        _time.Advance(TimeSpan.FromSeconds(1));
        await Until.TrueAsync(() => StepsOf(0) >= 3);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.WaitAsync(Until.Limit);
    }

    public void Dispose()
    {
        _stop.Dispose();
        _services.Dispose();
    }

    private int StepsOf(int group) => _steps.Count(step => step.Group == group);

    private Task AdvanceUntilAsync(Func<bool> condition, TimeSpan step) =>
        Until.TrueAsync(() =>
        {
            _time.Advance(step);
            return condition();
        });

    private void StartPurge(TimeSpan firstStep)
    {
        _led = [_led[0]];
        Start(TombstonePurger.RulesFor(TimeSpan.FromHours(1)), (_, _) =>
        {
            _time.Advance(_steps.Count == 1 ? firstStep : TimeSpan.FromSeconds(1));
            return Task.FromResult(new StepResult(HasMore: _steps.Count < 3, Weight: 1));
        });
    }

    private void Start(WorkRules rules, Func<int, CancellationToken, Task<StepResult>> step)
    {
        var pacer = new Pacer(_time, static () => SiloLoad.MostRestraint);
        var host = DispatchProxy.Create<IFeatureHost, FakeHost>();
        ((FakeHost)host).Answer = (member, arguments) =>
            member switch
            {
                "get_Time" => _time,
                "get_Pacer" => pacer,
                "get_Work" => _monitor,
                "get_Leaders" => _led,
                nameof(IFeatureHost.Leads) => _led.Contains((RaftGroupId)arguments[0]!),
                _ => throw new NotSupportedException(member),
            };
        var queue = new ScriptedQueue(host, rules, (group, token) =>
        {
            _steps.Enqueue((group, _time.GetUtcNow()));
            return step(group, token);
        });
        _running = queue.RunAsync(_stop.Token);
    }

    public class FakeHost : DispatchProxy
    {
        public Func<string, object?[], object> Answer { get; set; } = null!;

        protected override object Invoke(MethodInfo? targetMethod, object?[]? args) =>
            Answer(targetMethod!.Name, args!);
    }

    private sealed class ScriptedQueue(
        IFeatureHost host,
        WorkRules rules,
        Func<int, CancellationToken, Task<StepResult>> step
    ) : WorkQueue(host, NullLogger.Instance, rules)
    {
        protected override bool Covers(RaftGroupId group) => true;

        protected override GroupTask[] CreateTasks(LocalReplica replica) => [new ScriptedTask(replica, step)];
    }

    private sealed class ScriptedTask(LocalReplica replica, Func<int, CancellationToken, Task<StepResult>> step)
        : GroupTask(replica)
    {
        public override Task<StepResult> StepAsync(CancellationToken cancellationToken) =>
            step(Replica.Group.Index, cancellationToken);
    }
}
