using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>What expiry asks other silos, both ends: their times, their active grains, and to follow a pause.</summary>
internal sealed class ExpiryPeers(IFeatureHost raft, ClusterMetadataStore metadataStore, ILocalActivations activations)
{
    // Enough to outvote three wrong clocks. More would only add messages in a large cluster.
    private const int MaxClocks = 7;

    private static readonly TimeSpan FollowTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Asks the silos that make up the cluster's clock, which are the same for every silo.</summary>
    public ClockPoll PollClocks()
    {
        if (!raft.IsOpen || raft.Catalog is not { } catalog)
        {
            return new ClockPoll([], Majority: 1);
        }

        string[] silos =
        [
            .. catalog
                .Silos.Select(static binding => binding.Silo)
                .Where(silo => silo == raft.Silo || !raft.Peers.IsGone(silo))
                .Distinct(StringComparer.Ordinal)
                .Order(StringComparer.Ordinal)
                .Take(MaxClocks),
        ];

        // A silo that membership shows as the last one of a larger cluster must not trust its own clock.
        var least = Math.Min(3, catalog.PlacementOf(CatalogGroups.MetaId)!.Staying().Count());
        return new ClockPoll(Array.ConvertAll(silos, AskClockAsync), (Math.Max(silos.Length, least) / 2) + 1);
    }

    /// <summary>For each grain, whether it is active on some silo.</summary>
    /// <exception cref="RaftUnavailableException">A silo did not answer.</exception>
    public async Task<bool[]> FindActiveAsync(IReadOnlyList<GrainId> grains)
    {
        var request = new ExpiryRequest
        {
            GrainTypes = { grains.Select(static grain => ByteString.CopyFrom(grain.Type.AsSpan())) },
            GrainKeys = { grains.Select(static grain => ByteString.CopyFrom(grain.Key.AsSpan())) },
        };
        var active = new bool[grains.Count];
        var answers = await AskAllAsync(request, timeout: null);
        foreach (var position in answers.SelectMany(static answer => answer.Active))
        {
            active[position] = true;
        }

        return active;
    }

    /// <summary>Returns when all running silos have read whether expiry is paused.</summary>
    /// <exception cref="RaftUnavailableException">A silo did not answer.</exception>
    public Task FollowAsync() => AskAllAsync(new ExpiryRequest { ReadsMetadata = true }, FollowTimeout);

    /// <summary>Answers another silo, or this one.</summary>
    public async Task<ExpiryAnswer> AnswerAsync(ExpiryRequest request)
    {
        if (request.ReadsMetadata)
        {
            using var limit = new CancellationTokenSource(FollowTimeout, raft.Time);
            await metadataStore.ReadAsync(limit.Token);
        }

        var answer = new ExpiryAnswer();
        for (var position = 0; position < request.GrainKeys.Count; position++)
        {
            var type = request.GrainTypes[position];
            var key = request.GrainKeys[position];
            if (activations.IsActive(new GrainId(new GrainType(type.ToByteArray()), new IdSpan(key.ToByteArray()))))
            {
                answer.Active.Add(position);
            }
        }

        return answer;
    }

    private static DateTimeOffset? ClockIn(PeerAnswer answer) =>
        answer.HasClockTicks ? new DateTimeOffset(answer.ClockTicks, TimeSpan.Zero) : null;

    private async Task<DateTimeOffset?> AskClockAsync(string silo) =>
        (await raft.Peers.AskAsync(silo, new PeerRequest { Clock = true }, ClockIn)).Answer;

    private async Task<ExpiryAnswer[]> AskAllAsync(ExpiryRequest request, TimeSpan? timeout)
    {
        // A silo that is joining has no grains yet, and one that is leaving still has.
        var silos = raft
            .Peers.Members.Where(static member => member.Value.Status is not (SiloStatus.Joining or SiloStatus.Dead))
            .Select(static member => member.Key)
            .Union([raft.Silo], StringComparer.Ordinal);
        var replies = await raft.Peers.AskAllAsync(
            silos,
            new() { Expiry = request },
            static one => one.Expiry,
            timeout
        );
        return Array.ConvertAll(replies, static reply => reply.IsMissing
                ? throw new RaftUnavailableException($"The silo {reply.Silo} did not answer: {reply.Reason}.")
                // A silo without Raft has no grain with such a state.
                : reply.Answer ?? new ExpiryAnswer());
    }
}
