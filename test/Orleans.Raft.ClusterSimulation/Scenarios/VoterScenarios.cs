namespace Orleans.Raft.ClusterSimulation;

/// <summary>Changes of the voters of the membership table (docs/safety/voters.md#moving-votes).</summary>
internal static class VoterScenarios
{
    /// <summary>The spare has no table, and so no address of the voter but the one in that voter's handshake.</summary>
    [Scenario]
    public static async Task A_spare_finds_the_only_voter_after_both_restart_without_it_in_their_list(World world)
    {
        var voters = new SimVoters(world);
        var (leaving, spare) = (voters.Site.Machines[0], voters.Site.Machines[1]);
        await voters.UntilActiveAsync(voters.Start(leaving, SimVoters.ListOf([leaving], 1)));
        var joined = voters.Start(spare, SimVoters.ListOf([leaving, spare], 1));
        await world.UntilAsync("the spare has not joined", SimVoters.Limit, () =>
            joined is { IsActive: true, Voter.IsSpare: true } ? null : joined.Waiting
        );
        await voters.StopAsync(joined);
        await voters.StopAsync(voters.Find(leaving)!);

        var list = SimVoters.ListOf([spare], 1);
        voters.Start(leaving, list);
        voters.Start(spare, list);
        await voters.SettleAsync(list);
    }
}
