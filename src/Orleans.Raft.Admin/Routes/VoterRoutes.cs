using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Admin;

/// <summary>Lists the voters of the membership table and their spares, and replaces voters.</summary>
internal sealed class VoterRoutes : IAdminRoutes
{
    // The leading voter notices a new spare within this time.
    private static readonly TimeSpan SpareDelay = TimeSpan.FromSeconds(3);

    public IEnumerable<AdminRoute> Routes =>
        [AdminRoute.Get("voters", ListAsync), AdminRoute.Post("voters/{voter}/replace", ReplaceAsync)];

    /// <summary>The voters; empty if the cluster does not use Raft clustering.</summary>
    /// <exception cref="AdminException">The membership table does not answer.</exception>
    public static async Task<IReadOnlyList<RaftClusteringVoter>> ReadAsync(AdminSilo admin) =>
        await admin.Status.TryReadVotersAsync() ?? throw Silent();

    public static bool IsNamed(RaftClusteringVoter voter, string name) =>
        voter.Name.Equals(name, StringComparison.OrdinalIgnoreCase);

    private static void RequireAddress(string? address)
    {
        if (address is not null && !VoterAddress.TryParse(address, out _, out _))
        {
            throw new AdminException(400, $"'{address}' is not an address of the form HOST:PORT.");
        }
    }

    /// <summary>The spare that is to take a voter's vote.</summary>
    /// <param name="call">The request, which may give the successor's name, its address, or both.</param>
    /// <param name="voter">The voter.</param>
    /// <param name="voters">All voters.</param>
    /// <exception cref="AdminException">The successor cannot take the vote, or no spare runs.</exception>
    public static async Task<string> ChooseSuccessorAsync(
        AdminCall call,
        string voter,
        IReadOnlyList<RaftClusteringVoter> voters
    )
    {
        var admin = call.Silo;
        var successor = call.Optional("successor");
        var address = call.Optional("address");
        RequireAddress(address);
        if (successor is not null)
        {
            RequireSuccessor(await admin.Status.ReadSiloAsync(successor, call.Aborted), voters);
        }

        var deadline = Deadline.After(SpareDelay, admin.Time);
        while (true)
        {
            var spares = await admin.Status.TryReadSparesAsync() ?? throw Silent();
            var running = spares.Where(spare => spare.IsRunning).ToArray();
            var named = Array.FindAll(running, spare =>
                successor?.Equals(spare.Name, StringComparison.OrdinalIgnoreCase) ?? true
            );
            if (Array.Find(named, spare => address is null || AreSame(address, spare.Address)) is { } found)
            {
                return found.Name;
            }

            if (!await deadline.TryPauseAsync(SpareDelay / 10, call.Aborted))
            {
                throw named is []
                    ? await RefuseAsync(call, voter, successor, [.. running.Select(spare => spare.Name)])
                    : new AdminException(
                        409,
                        $"The successor's address is not {address}: {string.Join(", ", named.Select(spare => $"{spare.Name} has {spare.Address}"))}. "
                            + "Nothing was changed. Give no address, or correct the spare's own Voters setting and restart it."
                    );
            }
        }
    }

    public static Task ReplaceAsync(AdminSilo admin, string name, string successor, string? address, Job job)
    {
        job.Conclude($"Waiting for {successor} to run as a voter and to take the vote of {name}.");
        return admin.Voters!.ReplaceVoterAsync(name, successor, address, job.Token);
    }

    private static bool AreSame(string address, string other) =>
        VoterAddress.TryParse(address, out var host, out var port)
        && VoterAddress.TryParse(other, out var otherHost, out var otherPort)
        && port == otherPort
        && host.Equals(otherHost, StringComparison.OrdinalIgnoreCase);

    private static AdminException Silent() =>
        new(
            503,
            "The membership table does not answer, so nothing was changed. 'orleans-raft status' says what to do."
        );

    /// <exception cref="AdminException">The silo is a voter already, or does not run.</exception>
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

    private static async Task<AdminException> RefuseAsync(
        AdminCall call,
        string voter,
        string? successor,
        string[] spares
    )
    {
        var silos = (await call.Silo.Status.ReadStatusAsync(call.Aborted)).Silos;
        var cause = successor is null
            ? $"{voter} is a voter of the membership table, and no spare runs that could take its vote."
            : $"{successor} is not a spare, because its own Voters setting does not list it or it has only just started.";
        var remedy =
            spares.Length > 0 ? $"The spares are {string.Join(", ", spares)}."
            : silos.Any(silo => silo.Name == voter && silo.State is SiloState.Dead or SiloState.Suspect)
                ? Diagnosis
                    .AdviseSpare(voter, silos.OrderBy(silo => silo.Name != successor).Select(silo => silo.Judged))
                    .Text
            : "Start a silo whose Voters setting also lists itself, or lower VoterCount. To move only the replicas, drain the silo.";
        return new(409, $"{cause} Nothing was changed. {remedy}");
    }

    // The answering silo has a connection to each voter that runs, or reaches its silo in another way.
    private static bool IsRunning(AdminSilo admin, RaftClusteringVoter voter) =>
        admin.Services.GetService<ClusteringNode>() is not { } node
        || IsNamed(voter, node.Name)
        || node.Links.LinkTo(voter.Name) is { IsHeard: true } or { Rejection: not null }
        || (
            admin.Local.IsOpen
            && (
                admin.Local.Opened.Links.IsCut(voter.Name)
                || admin.Local.Opened.Channels.Find(voter.Name)
                    is { SilentSince: null, PeerIncarnation.IsDefault: false }
            )
        );

    private static async Task<object?> ListAsync(AdminCall call) =>
        new
        {
            Voters = (await ReadAsync(call.Silo))
                .OrderBy(voter => voter.Name, StringComparer.Ordinal)
                .Select(voter => new
                {
                    voter.Name,
                    voter.Address,
                    voter.Replica,
                    voter.Store,
                    IsRunning = IsRunning(call.Silo, voter),
                }),
            Spares = await call.Silo.Status.TryReadSparesAsync() ?? [],
        };

    private static async Task<object?> ReplaceAsync(AdminCall call)
    {
        var name = call.Required("voter");
        var successor = call.Required("successor");
        var address = call.Optional("address");
        RequireAddress(address);
        var admin = call.Silo;
        var voters = await ReadAsync(call.Silo);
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
            // The leading voter is connected to a spare, so it needs no address.
            successor = await ChooseSuccessorAsync(call, name, voters);
            address = null;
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
