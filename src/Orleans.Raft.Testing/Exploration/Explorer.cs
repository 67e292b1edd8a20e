using Orleans.Transactions;

namespace Orleans.Raft.Testing;

/// <summary>The user's code of an exploration.</summary>
internal sealed record Story(Func<Task> Arrange, Func<Task> Tell, Func<Task> Check);

/// <summary>Runs a story under every plan of a few faults.</summary>
/// <remarks>
/// A run without faults shows the story's operations. Each of them, with each fault, makes a plan. A fault changes what
/// happens after it, so the run of a plan shows in turn which operations can get a further one. Shorter plans run
/// first. The run without faults is made twice, to find the grain types whose keys the story draws at random.
/// </remarks>
internal sealed class Explorer(RaftTestCluster test, TestSilos silos, Waits waits, Story story)
{
    // Concurrent calls may have their writes in another order, or share one.
    private const int Attempts = 3;

    private static readonly TimeSpan ShortRest = TimeSpan.FromMilliseconds(40);
    private static readonly TimeSpan LongRest = TimeSpan.FromSeconds(1);

    private readonly List<SeenOperation> _writes = [];

    /// <inheritdoc cref="RaftTestCluster.UnexploredWrites"/>
    public SortedSet<string> Unexplored { get; } = new(StringComparer.Ordinal);

    public async Task<IReadOnlyList<string>> ExploreAsync(int maxFaults, CancellationToken cancellationToken)
    {
        var first = (await RunAsync(FaultPlan.None, cancellationToken)).Seen;
        var second = (await RunAsync(FaultPlan.None, cancellationToken)).Seen;
        if (first.All(static one => one.ByKey.Kind is OperationKind.Answer))
        {
            throw new InvalidOperationException(
                "The story has no write to a Raft grain storage, no delivery of a Raft stream to a grain, and no grain "
                    + "that changes a reminder or a job or publishes an event, so there is nothing to explore."
            );
        }

        var stable = first
            .Select(static one => one.Grain)
            .Intersect(second.Select(static one => one.Grain))
            .ToHashSet();
        var varying = first.Where(one => !stable.Contains(one.Grain)).Select(static one => one.Grain.Type).ToHashSet();
        var passed = new List<FaultPlan>();
        var unreached = new List<(FaultPlan Plan, bool IsOptional)>();
        var open = new Queue<(FaultPlan Plan, bool IsOptional)>(
            Extend(FaultPlan.None, first)
                .UnionBy(Extend(FaultPlan.None, second).Select(static one => (one.Item1, true)), static one =>
                    one.Item1.Faults[0]
                )
        );
        while (open.TryDequeue(out var next))
        {
            var plan = next.Plan;
            if (await TryRunAsync(plan, cancellationToken) is not { } run)
            {
                unreached.Add(next);
                continue;
            }

            passed.Add(plan);
            _writes.AddRange(run.Seen.Where(static one => one.ByKey.IsWrite));
            if (plan.Faults.Count < maxFaults)
            {
                foreach (var longer in Extend(plan, run.Seen))
                {
                    open.Enqueue(longer);
                }
            }
        }

        return Conclude(passed, unreached);

        // A grain that only a fault brings into the story may have a random key too.
        IEnumerable<(FaultPlan, bool)> Extend(FaultPlan plan, SeenOperation[] seen) =>
            from next in seen.Skip(Array.FindLastIndex(seen, static one => one.IsFaulted) + 1)
            let isStable = stable.Contains(next.Grain) && !varying.Contains(next.Grain.Type)
            let isOptional = seen.Any(one =>
                (one.IsFaulted || one == next)
                && (one.ByKey.Kind is OperationKind.Answer || silos.WritesInBatches(one.Grain))
            )
            from fault in PlannedFault.AllAt(isStable ? next.ByKey : next.ByType)
            select (new FaultPlan([.. plan.Faults, fault]), isOptional);
    }

    public async Task ReplayAsync(FaultPlan plan, CancellationToken cancellationToken)
    {
        if (await TryRunAsync(plan, cancellationToken) is null)
        {
            throw new InvalidOperationException(Differs(plan));
        }
    }

    private static string Differs(FaultPlan plan) =>
        $"In {Attempts} runs, the story did not reach the operations of the plan '{plan}'. They differ from "
        + "run to run, or "
        + "the story has changed. Await each call before the next, and reset all that the story depends on in "
        + "'arrange'.";

    private static bool IsOfFault(Exception exception) =>
        exception is OrleansException
        || (exception is AggregateException all && all.InnerExceptions.All(IsOfFault))
        || (exception is not AggregateException && exception.InnerException is { } inner && IsOfFault(inner));

    // The number of a grain's batches may differ between runs. But if none of its writes got a fault, it is untested.
    private string[] Conclude(List<FaultPlan> passed, List<(FaultPlan Plan, bool IsOptional)> unreached)
    {
        var hit = passed.SelectMany(static plan => plan.Faults).Select(static fault => fault.Point).ToHashSet();
        var missed = unreached.FindAll(one =>
            !one.IsOptional
            || (
                one.Plan.Faults is [{ Point: { Kind: not OperationKind.Answer } point }]
                && !hit.Any(other => (other.Grain, other.Kind) == (point.Grain, point.Kind))
            )
        );
        Unexplored.UnionWith(
            unreached
                .Where(static one => one.Plan.Faults[^1].Point.IsWrite)
                .Select(static one => $"{one.Plan} (not reached)")
        );
        Unexplored.UnionWith(
            from write in _writes
            where !hit.Contains(write.ByKey) && !hit.Contains(write.ByType)
            select $"{write.ByKey} (only after a fault; raise maxFaults)"
        );
        return missed is []
            ? [.. passed.Prepend(FaultPlan.None).Select(static plan => $"{plan}")]
            : throw new InvalidOperationException(
                $"{passed.Count + 1} runs have passed, but {missed.Count} plans could not be tried. "
                    + $"{Differs(missed[0].Plan)}"
            );
    }

    // Null if some fault of the plan has hit nothing.
    private async Task<StoryRun?> TryRunAsync(FaultPlan plan, CancellationToken cancellationToken)
    {
        for (var attempt = 0; attempt < Attempts; attempt++)
        {
            if (await RunAsync(plan, cancellationToken) is { IsComplete: true } run)
            {
                return run;
            }
        }

        return null;
    }

    private async Task<StoryRun> RunAsync(FaultPlan plan, CancellationToken cancellationToken)
    {
        await test.ResetAsync(cancellationToken);
        var work = new RunOperations();
        test.Faults.Work = work;
        try
        {
            await story.Arrange().WaitAsync(cancellationToken);
            if (work.Begun > 0)
            {
                await SettleAsync(work, cancellationToken);
            }
            else
            {
                await test.DrainAsync(cancellationToken);
            }

            return await TellAndCheckAsync(plan, work, cancellationToken);
        }
        finally
        {
            test.Faults.Work = null;
        }
    }

    private async Task<StoryRun> TellAndCheckAsync(
        FaultPlan plan,
        RunOperations work,
        CancellationToken cancellationToken
    )
    {
        var run = new StoryRun(plan, silos.IsOfApplication, work, waits);
        var stage = "The story has failed";
        var givenUp = "";
        try
        {
            test.Faults.Run = run;
            work.Unwatched.Clear();
            try
            {
                await story.Tell().WaitAsync(cancellationToken);
            }
            catch (Exception exception) when (IsOfFault(exception) && run.Seen.Any(static one => one.IsFaulted))
            {
                givenUp =
                    $"The story had ended with {exception.GetType().Name}. If its caller would go on, use "
                    + "RetryAsync.\n";
            }

            await SettleAsync(work, cancellationToken);
            while (run.IsHolding)
            {
                await run.ReleaseAllAsync();
                await SettleAsync(work, cancellationToken);
            }

            test.Faults.Run = null;
            stage = "The check has failed";
            await CheckAsync(work, cancellationToken);

            RecordUnwatched(plan, work);

            // A grain may hold in memory what it has never stored, or would store only on deactivation.
            var involved = run
                .Seen.Where(static one =>
                    one.ByKey.IsWrite || one is { IsFaulted: true, ByKey.Kind: OperationKind.Delivery }
                )
                .Select(static one => one.Grain)
                .ToHashSet();
            var ended = await silos.EndAsync(
                id => involved.Contains(id) || silos.HasState(id),
                Crashes.CrashAsync,
                cancellationToken
            );
            if (ended is not [])
            {
                stage = $"The check had passed, and has failed after the crash of {string.Join(" and ", ended)}";
                await test.DrainAsync(cancellationToken);
                await CheckAsync(work, cancellationToken);
            }

            return run;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            var operations = run.Seen.Select(static one => $"\n  {one.ByKey}{(one.IsFaulted ? "  <- fault" : "")}");
            throw new RaftExplorationException(
                $"{plan}",
                $"{stage}: {exception.Message}\n{givenUp}Plan: {plan}\nOperations of the "
                    + $"story:{string.Concat(operations)}\n"
                    + $"To repeat this run, pass the plan to {nameof(RaftTestCluster.ReplayAsync)}.",
                exception
            );
        }
        finally
        {
            test.Faults.Run = null;
            await run.ReleaseAllAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void RecordUnwatched(FaultPlan plan, RunOperations work) =>
        Unexplored.UnionWith(
            from grain in work.Unwatched
            where plan.Faults is [] && silos.IsOfApplication(grain)
            select $"{grain} (written after the story had ended)"
        );

    // Work in the background may publish events, and their handlers may begin more of it.
    private async Task SettleAsync(RunOperations work, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(RunOperations.LongestWait, Waits.Time);
        int begun;
        do
        {
            await work.WaitForRestAsync(ShortRest, cancellationToken);
            begun = work.Begun;
            await test.DrainAsync(cancellationToken);
        } while (work.Begun != begun && !deadline.HasPassed);
    }

    // A failure does not count if the check was too early: a write was still to come, or the check's transaction was
    // aborted with one that a fault had left in doubt.
    private async Task CheckAsync(RunOperations work, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var writes = work.Writes;
            try
            {
                await story.Check().WaitAsync(cancellationToken);
                return;
            }
            catch (Exception exception) when (attempt < Attempts && !cancellationToken.IsCancellationRequested)
            {
                await work.WaitForRestAsync(LongRest, cancellationToken);
                if (work.Writes == writes && exception is not OrleansTransactionException)
                {
                    throw;
                }

                await SettleAsync(work, cancellationToken);
            }
        }
    }
}
