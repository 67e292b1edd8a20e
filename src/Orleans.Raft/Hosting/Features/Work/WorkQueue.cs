using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Schedules one kind of background work in the groups that this silo leads, such as purges or expiry. A feature derives
/// from it, and says which groups it covers and what a step does. The queue owns leadership, pacing, time limits,
/// failures and the report of all that.
/// </summary>
/// <remarks>
/// <para>
/// At an interval, a round creates the <see cref="GroupTask"/>s of the groups that the silo has come to lead, drops
/// those of the others, and starts the tasks that are due. It waits for none of them. A started task makes a <b>run</b>:
/// steps, until one has no more to do or the leadership is gone. Progress is stored in the groups, so the next leader
/// continues. A step looks at the local rows first, so an idle group gets no message and keeps sleeping.
/// </para>
/// <para>
/// Each step, with the rest after it, takes one of a few <b>turns</b>, which the tasks get in order. So a group with
/// endless work holds up no other. Nor does one that hangs: after <see cref="StepLimit"/> its step is canceled, and loses
/// its turn even if it ignores that.
/// </para>
/// </remarks>
internal abstract partial class WorkQueue(IFeatureHost host, ILogger logger, WorkRules rules)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Several times the default timeout of a request, so that only a step that hangs reaches it.</summary>
    public static readonly TimeSpan StepLimit = TimeSpan.FromMinutes(1);

    protected readonly ILogger Logger = logger;

    private static readonly TimeSpan FirstInterval = TimeSpan.FromMilliseconds(100);

    private readonly SemaphoreSlim _turns = new(rules.Turns);
    private readonly Lock _lock = new();
    private readonly Dictionary<RaftGroupId, GroupTask[]> _tasks = [];
    private readonly Dictionary<GroupTask, Run> _runs = [];

    protected IFeatureHost Host => host;

    /// <summary>Canceled unless the queue runs.</summary>
    protected CancellationToken Stopping { get; private set; } = new(canceled: true);

    /// <summary>The tasks of all groups.</summary>
    protected GroupTask[] Tasks
    {
        get
        {
            lock (_lock)
            {
                return [.. _tasks.Values.SelectMany(static tasks => tasks)];
            }
        }
    }

    /// <summary>Completes when the present runs have ended.</summary>
    protected Task Runs
    {
        get
        {
            lock (_lock)
            {
                return Task.WhenAll(_runs.Values.Select(static run => run.Ended.Task));
            }
        }
    }

    /// <inheritdoc/>
    public virtual void Participate(ISiloLifecycle observer)
    {
        var work = new BackgroundWork(host.Time);
        work.RunFrom(observer, GetType().Name, rules.Stage, () => RunAsync(work.Stopping));
    }

    /// <summary>Runs rounds until the token is canceled, and then waits for the runs.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        if (!OnStart())
        {
            return;
        }

        Stopping = stopping;
        host.Work.Add(this);
        if (rules.Yields)
        {
            Pacer.EnterBackground();
        }

        var interval = rules.Interval;
        using var timer = new PeriodicTimer(interval < FirstInterval ? interval : FirstInterval, host.Time);
        await RoundLoop.RunAsync(WaitAsync, RoundAsync, exception => Log(exception, "this silo"), stopping);
        await Runs;

        async ValueTask<bool> WaitAsync(CancellationToken cancellationToken)
        {
            await timer.WaitForNextTickAsync(cancellationToken);
            timer.Period = interval;
            return true;
        }
    }

    public WorkStatus GetStatus()
    {
        lock (_lock)
        {
            var failing = Tasks
                .Concat(_runs.Keys)
                .Where(task => task.Failures > 0 || _runs.GetValueOrDefault(task) is { IsOverdue: true });
            return new(
                rules.Name,
                _tasks.Count,
                _runs.Where(static run => run.Value.IsBusy).DistinctBy(static run => run.Key.Replica.Group).Count(),
                [.. failing.Select(static task => $"{task.Replica.Group}").Distinct()]
            );
        }
    }

    /// <summary>Called once, when the silo's options are valid. False if this silo never has such work.</summary>
    protected virtual bool OnStart() => true;

    /// <summary>Whether the work applies to a group now. If not, the next round drops its tasks.</summary>
    protected abstract bool Covers(RaftGroupId group);

    /// <summary>The tasks of a group that the queue takes on.</summary>
    protected abstract GroupTask[] CreateTasks(LocalReplica replica);

    /// <summary>The groups from which a round chooses those that it <see cref="Covers"/>.</summary>
    protected virtual ValueTask<IEnumerable<RaftGroupId>> FindGroupsAsync(CancellationToken cancellationToken) =>
        new(host.Leaders);

    /// <summary>Does what all tasks of a round share. False if the round must start none.</summary>
    protected virtual ValueTask<bool> BeginRoundAsync(CancellationToken cancellationToken) => new(true);

    /// <summary>The tasks of a group, without waiting for a round; none if the silo does not work on it.</summary>
    protected GroupTask[] TasksOf(RaftGroupId group)
    {
        if (!MayWork(group) || !Covers(group))
        {
            return [];
        }

        lock (_lock)
        {
            return _tasks.TryGetValue(group, out var tasks) ? tasks : _tasks[group] = CreateTasks(new(host, group));
        }
    }

    /// <summary>
    /// Makes sure that a step of a task begins after this call, due or not. It may also be a task that one of
    /// <see cref="TasksOf"/> has created for its group. It does not block, so a state machine may call it.
    /// </summary>
    protected void Wake(GroupTask task)
    {
        lock (_lock)
        {
            Start_Locked(task).IsWanted = true;
        }
    }

    private bool MayWork(RaftGroupId group) =>
        !Stopping.IsCancellationRequested && (!rules.NeedsLeadership || host.Leads(group));

    private async Task RoundAsync(CancellationToken cancellationToken)
    {
        var groups = (await FindGroupsAsync(cancellationToken)).Where(Covers).ToList();
        lock (_lock)
        {
            _tasks.Keys.Except(groups).ToList().ForEach(group => _tasks.Remove(group));
        }

        var tasks = groups.SelectMany(TasksOf).ToList();
        if (await BeginRoundAsync(cancellationToken))
        {
            lock (_lock)
            {
                tasks.FindAll(static task => task.Failures > 0 || task.IsDue).ForEach(task => Start_Locked(task));
            }
        }
    }

    private Run Start_Locked(GroupTask task)
    {
        if (!_runs.TryGetValue(task, out var run))
        {
            // Without the context of the caller, which may be a grain or a replica.
            _runs[task] = run = new Run(host.Time.GetTimestamp());
            ThreadPool.UnsafeQueueUserWorkItem(_ => RunAsync(task, run).Ignore(), null);
        }

        return run;
    }

    private async Task RunAsync(GroupTask task, Run run)
    {
        if (rules.Yields)
        {
            Pacer.EnterBackground();
        }

        for (StepResult last = default; TryContinue(task, run, last.HasMore); )
        {
            try
            {
                last = await TakeTurnAsync(task, run);
                task.Failures = 0;
            }
            catch (Exception) when (Stopping.IsCancellationRequested)
            {
                // Parts that a step needs may already be closed. The next leader continues.
            }
            catch (Exception exception)
            {
                last = rules.Retries is { } retries ? new(HasMore: true, Pause: retries.After(task.Failures)) : default;
                task.Failures++;
                Log(exception, $"the group {task.Replica.Group}");
                task.OnFailed(exception);
            }

            await Task.Delay(last.Pause, host.Time, Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // False, and the run has ended, if there is nothing more for it to do.
    private bool TryContinue(GroupTask task, Run run, bool hasMore)
    {
        lock (_lock)
        {
            if ((hasMore || run.IsWanted) && _tasks.ContainsKey(task.Replica.Group) && MayWork(task.Replica.Group))
            {
                run.IsWanted = false;
                run.IsBusy = hasMore;
                return true;
            }

            _runs.Remove(task);
            run.Ended.SetResult();
            return false;
        }
    }

    private async Task<StepResult> TakeTurnAsync(GroupTask task, Run run)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(Stopping);
        Task<StepResult> step;
        await _turns.WaitAsync(Stopping);
        try
        {
            if (!MayWork(task.Replica.Group))
            {
                return default;
            }

            var began = host.Time.GetTimestamp();
            host.Work.CountStep(rules.Name);
            step = task.StepAsync(limit.Token);
            if (await step.CompletesWithinAsync(StepLimit, host.Time, CancellationToken.None))
            {
                var result = await step;
                if (result.Weight > 0)
                {
                    await host.Pacer.RestAsync(host.Time.GetElapsedTime(began), result.Weight, IsUrgent, Stopping);
                }

                return result;
            }
        }
        finally
        {
            _turns.Release();
        }

        // A task's steps never overlap, so even this one is awaited.
        try
        {
            run.IsOverdue = true;
            await limit.CancelAsync();
            return await step;
        }
        catch (OperationCanceledException)
        {
            throw new RaftUnavailableException($"A step has not ended within {StepLimit.TotalSeconds} s.");
        }
        finally
        {
            run.IsOverdue = false;
        }

        bool IsUrgent() => task.IsUrgent || host.Time.GetElapsedTime(run.Began) > rules.UrgentAfter;
    }

    private void Log(Exception exception, string where)
    {
        if (exception is RaftException or OutcomeUnknownException or StateElsewhereException or CorruptionException)
        {
            LogPostponed(Logger, rules.PostponedLevel, rules.Name, where, exception.Message);
        }
        else
        {
            LogFailed(Logger, exception, rules.Name, where);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.WorkPostponed,
        Message = "The background work '{Work}' in {Where} is postponed. {Reason}"
    )]
    private static partial void LogPostponed(ILogger logger, LogLevel level, string work, string where, string reason);

    [LoggerMessage(
        EventId = (int)RaftEvent.WorkFailed,
        Level = LogLevel.Error,
        Message = "The background work '{Work}' in {Where} has failed and will be retried"
    )]
    private static partial void LogFailed(ILogger logger, Exception exception, string work, string where);

    private sealed record Run(long Began)
    {
        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Whether a step must begin, whatever the last one has said.</summary>
        public bool IsWanted { get; set; } = true;

        public bool IsBusy { get; set; }

        public bool IsOverdue { get; set; }
    }
}
