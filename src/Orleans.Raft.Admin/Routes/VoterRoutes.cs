using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Admin;

/// <summary>Lists the voters of the membership table and their spares, and replaces voters.</summary>
internal sealed class VoterRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [AdminRoute.Get("voters", ListAsync), AdminRoute.Post("voters/{voter}/replace", ReplaceAsync)];

    /// <summary>The voters; empty if the cluster does not use Raft clustering.</summary>
    /// <exception cref="AdminException">The membership table does not answer.</exception>
    public static async Task<IReadOnlyList<RaftClusteringVoter>> ReadAsync(AdminSilo admin) =>
        await admin.Status.TryReadVotersAsync()
        ?? throw new AdminException(503, "The membership table does not answer. Start a majority of the voters.");

    public static bool IsNamed(RaftClusteringVoter voter, string name) =>
        voter.Name.Equals(name, StringComparison.OrdinalIgnoreCase);

    public static void RequireAddress(string? address)
    {
        if (address is not null && !VoterAddress.TryParse(address, out _, out _))
        {
            throw new AdminException(400, $"'{address}' is not an address of the form HOST:PORT.");
        }
    }

    /// <exception cref="AdminException">The silo cannot take the vote of another one.</exception>
    public static void RequireSuccessor(SiloView silo, IReadOnlyList<RaftClusteringVoter> voters)
    {
        if (voters.Any(voter => IsNamed(voter, silo.Name)))
        {
            throw new AdminException(
                409,
                $"{silo.Name} is a voter already. Name a successor that has no vote. If an earlier request is passing "
                    + "this vote to it, wait until 'orleans-raft voter list' no longer shows the old voter."
            );
        }

        if (silo.State is not SiloState.Live)
        {
            throw new AdminException(
                409,
                $"{silo.Name} is not live, so it cannot take a vote. Start it, and wait until it has joined."
            );
        }
    }

    /// <summary>The spare that is to take a voter's vote.</summary>
    /// <exception cref="AdminException">No spare runs.</exception>
    public static string ChooseSpare(string voter, IEnumerable<RaftClusteringSpare> spares) =>
        spares.FirstOrDefault(spare => spare.IsRunning)?.Name
        ?? throw new AdminException(
            409,
            $"{voter} is a voter of the membership table, and no spare runs that could take its vote. Start a silo "
                + "whose Voters setting lists itself, or lower VoterCount. To move only the replicas, drain the silo. "
                + "Nothing was changed."
        );

    public static Task ReplaceAsync(AdminSilo admin, string name, string successor, string? address, Job job)
    {
        job.Conclude($"Waiting for {successor} to run as a voter and to take the vote of {name}.");
        return admin.Voters!.ReplaceVoterAsync(name, successor, address, job.Token);
    }

    private static async Task<object?> ListAsync(AdminCall call) =>
        new
        {
            Voters = (await ReadAsync(call.Silo)).OrderBy(voter => voter.Name, StringComparer.Ordinal),
            Spares = await call.Silo.Status.ReadSparesAsync(),
        };

    private static async Task<object?> ReplaceAsync(AdminCall call)
    {
        var (name, successor, address) = (call.Required("voter"), call.Required("successor"), call.Optional("address"));
        RequireAddress(address);
        var (admin, voters) = (call.Silo, await ReadAsync(call.Silo));
        if (!voters.Any(voter => IsNamed(voter, name)))
        {
            throw new AdminException(
                404,
                voters.Count == 0
                    ? "There are no voters, because this cluster does not use UseRaftClustering."
                    : $"'{name}' is not a voter. The voters are {string.Join(", ", voters.Select(one => one.Name))}."
            );
        }

        // A voter that has lost its directory succeeds itself, and may be unable to join until it has.
        if (!successor.Equals(name, StringComparison.OrdinalIgnoreCase))
        {
            RequireSuccessor(await admin.Status.ReadSiloAsync(successor, call.Aborted), voters);
        }

        admin.Jobs.RequireRoom();
        return call.StartJob("voter-replace", $"Replace the voter {name} with {successor}", async job =>
        {
            await ReplaceAsync(admin, name, successor, address, job);
            job.Conclude(
                name == successor
                    ? $"{name} votes again."
                    : $"{successor} votes instead of {name}. The Voters of all silos and clients should name it."
            );
        });
    }
}
