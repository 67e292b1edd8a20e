using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>A moment at which all groups of a backup have a view.</summary>
/// <param name="BarrierId">The id of the views.</param>
/// <param name="Time">When it was, by the clock of the silo that takes the backup.</param>
/// <param name="Indexes">The index of the barrier entry in each group's log, by name/index.</param>
internal sealed record BarrierResult(Guid BarrierId, DateTimeOffset Time, IReadOnlyDictionary<string, long> Indexes);

/// <summary>
/// Gets views of many groups as of one moment, without stopping the cluster and without trusting clocks
/// (docs/safety/backups.md#backup-barrier). An attempt has three steps, each of which is one request to each silo:
/// <list type="number">
/// <item><b>Prepare.</b> The leaders record their terms. This may be slow, because writes go on.</item>
/// <item><b>Hold.</b> The leaders stop proposing commands.</item>
/// <item><b>Release</b>, once all silos hold. Each leader appends a barrier entry and goes on. Every replica opens a
/// view when it applies the barrier entry.</item>
/// </list>
/// Between the last answer to Hold and the first Release no leader proposes anything. All commands before the barrier entries
/// were sent before that moment, and all commands after them are answered after it. Writes wait for about one round
/// trip to the slowest silo, and for no disk. An attempt fails if a hold times out or a leader changes.
/// </summary>
/// <param name="peers">Sends the requests.</param>
/// <param name="silos">Lists the silos that run, beginning with this one.</param>
/// <param name="time">The silo's time.</param>
internal sealed class BackupBarrier(PeerClient peers, Func<IEnumerable<string>> silos, TimeProvider time)
{
    // A silo answers Release when its barrier entries are applied, which may first have to wake hundreds of groups.
    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The attempts that have failed although every group had a leader, as when a hold was too short.</summary>
    public int MissedHolds { get; private set; }

    /// <summary>Makes one attempt. Returns the moment, or why there is none.</summary>
    public async Task<(BarrierResult? Moment, string? Failure)> TryAsync(
        IReadOnlyCollection<RaftGroupId> groups,
        TimeSpan maxHold
    )
    {
        var barrierId = Platform.Current.NewGuid();
        var (leading, leaderless) = await PrepareAsync(barrierId, groups);
        if (leaderless.Count > 0)
        {
            Keep(barrierId, []);
            return (null, $"no leader has answered for {Describe(leaderless)}");
        }

        var failure = await HoldAsync(barrierId, leading, maxHold);
        if (failure is null)
        {
            var now = time.GetUtcNow();
            var answers = await AskAsync(
                leading,
                barrierId,
                new() { Step = BarrierRequest.Types.Step.Release },
                ReleaseTimeout
            );
            var indexes = new Dictionary<string, long>();
            foreach (var (group, index) in answers.SelectMany(static one => one.Answer?.Barrier?.Groups ?? []))
            {
                indexes[group] = index;
            }

            string[] unmarked = [.. groups.Select(static id => id.ToString()).Where(id => !indexes.ContainsKey(id))];
            if (unmarked.Length == 0)
            {
                return (new BarrierResult(barrierId, now, indexes), null);
            }

            failure = FailureOf(answers) ?? $"the leader has changed or is stalled in {Describe(unmarked)}";
        }

        MissedHolds++;
        Keep(barrierId, []);
        return (null, failure);
    }

    /// <summary>
    /// Renews the views of some groups on all silos, and closes the others. It does not wait: a view that is not
    /// renewed closes itself, and its group is then read from another replica.
    /// </summary>
    public void Keep(Guid barrierId, IEnumerable<RaftGroupId> groups)
    {
        var request = new BarrierRequest
        {
            Step = BarrierRequest.Types.Step.Keep,
            Groups = { groups.Select(static id => id.ToString()) },
        };
        _ = AskAsync(silos(), barrierId, request, PeerClient.Timeout);
    }

    // Returns as soon as each group has a leader, so that a silo that has just died delays nothing.
    private async Task<(List<string> Leading, HashSet<string> Leaderless)> PrepareAsync(
        Guid barrierId,
        IReadOnlyCollection<RaftGroupId> groups
    )
    {
        var request = new BarrierRequest
        {
            Step = BarrierRequest.Types.Step.Prepare,
            BarrierId = barrierId.ToBytes(),
            Families = { groups.Select(static id => id.Name).Distinct() },
        };
        var leading = new List<string>();
        var leaderless = groups.Select(static id => id.ToString()).ToHashSet();
        await foreach (var asked in Task.WhenEach(silos().Select(silo => AskAsync(silo, request, PeerClient.Timeout))))
        {
            if (await asked is (var silo, { Barrier.Groups: { Count: > 0 } led }))
            {
                leading.Add(silo);
                leaderless.ExceptWith(led.Keys);
            }

            if (leaderless.Count == 0)
            {
                break;
            }
        }

        // The own silo handles a request before the next one is sent, so it gets each one last.
        var own = silos().First();
        return ([.. leading.OrderBy(silo => silo == own)], leaderless);
    }

    private async Task<string?> HoldAsync(Guid barrierId, List<string> leading, TimeSpan maxHold)
    {
        var request = new BarrierRequest { Step = BarrierRequest.Types.Step.Hold, LimitTicks = maxHold.Ticks };
        var began = time.GetTimestamp();
        var failure = FailureOf(await AskAsync(leading, barrierId, request, maxHold + PeerClient.Timeout));

        // Some holds have ended by then, and the barrier entries of the other silos would be appended in vain.
        var took = time.GetElapsedTime(began);
        return failure
            ?? (
                took < maxHold ? null : $"the silos took {took.TotalMilliseconds:0} ms to confirm that they hold writes"
            );
    }

    private Task<(string Silo, PeerAnswer? Answer)[]> AskAsync(
        IEnumerable<string> some,
        Guid barrierId,
        BarrierRequest request,
        TimeSpan timeout
    )
    {
        request.BarrierId = barrierId.ToBytes();
        return Task.WhenAll(some.Select(silo => AskAsync(silo, request, timeout)));
    }

    private async Task<(string Silo, PeerAnswer? Answer)> AskAsync(
        string silo,
        BarrierRequest request,
        TimeSpan timeout
    ) => (silo, await peers.AskAsync(silo, new PeerRequest { Barrier = request }, timeout));

    private static string? FailureOf((string Silo, PeerAnswer? Answer)[] answers) =>
        answers
            .Where(static one => one.Answer?.Barrier is null)
            .Select(static one =>
                $"the silo {one.Silo} failed: {one.Answer?.Failure.TrimEnd('.') ?? "it runs without Raft"}"
            )
            .FirstOrDefault();

    private static string Describe(IReadOnlyCollection<string> groups) =>
        groups.Count == 1 ? groups.First() : $"{groups.First()} and {groups.Count - 1} more groups";
}
