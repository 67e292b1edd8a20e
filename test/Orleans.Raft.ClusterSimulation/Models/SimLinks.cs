using Google.Protobuf;
using Orleans.Raft.Core;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Stands for the grain calls between the silos' endpoints.</summary>
internal sealed class SimLinks(SimSilo own, SiloDirectory silos) : ISiloLinks
{
    private static readonly TimeSpan ResponseTimeout = Seconds(30);

    private readonly SimCluster _cluster = own.Machine.Cluster;

    public void Send(string peer, byte[] batch)
    {
        var target = _cluster.Processes[
            silos.Find(peer) ?? throw new RaftUnavailableException($"No address of the silo {peer} is known yet.")
        ];
        if (_cluster.Network.WithoutBatches.Contains(own.Machine) || _cluster.Network.Deaf.Contains(target.Machine))
        {
            return;
        }

        batch = _cluster.Network.Lagging.Count > 0 ? WithoutEntriesForLagging(batch, target.Machine) : batch;
        _cluster.Network.Traffic?.Add("Channels", own, target, batch.Length);
        _cluster.Network.Send(own, target, batch, mayRepeat: true, () =>
            target.Endpoint?.Post(_ => target.Local.Receive(batch), null)
        );
    }

    public async Task ProbeAsync(string peer)
    {
        await _cluster.World.WaitAsync(2 * _cluster.Network.NextLatency());
        if (silos.Find(peer) is { } address && Refuses(_cluster.Processes[address]))
        {
            throw new SiloUnavailableException($"{peer} refuses the connection");
        }
    }

    public Task<PeerAnswer?> AskAsync(string address, PeerRequest request)
    {
        var (target, question) = (_cluster.Processes[SiloAddress.FromParsableString(address)], request.ToByteArray());
        if (request.HasClock && _cluster.Network.WithoutClock.Contains(target.Machine))
        {
            var unknown = request.Clone();
            unknown.ClearQuestion();
            question = unknown.ToByteArray();
        }

        var answered = new TaskCompletionSource<PeerAnswer?>();
        _cluster.OnAsked(request);
        _cluster.Network.Traffic?.Add($"{request.QuestionCase}", own, target, question.Length);
        if (Refuses(target))
        {
            own.Process.After(2 * _cluster.Network.NextLatency(), () =>
                answered.SetResult(new PeerAnswer { Failure = "it refuses the connection" })
            );
        }
        else if (!request.HasCatalog || !_cluster.Network.Lagging.Contains((own.Machine, CatalogGroups.MetaId)))
        {
            _cluster.Network.Send(own, target, question, mayRepeat: false, () =>
                target.Endpoint?.Post(_ => _cluster.World.Spawn(AnswerAsync), null)
            );
        }

        return WithinTimeoutAsync(answered.Task);

        async Task AnswerAsync()
        {
            byte[] answer;
            try
            {
                answer = (await target.Local.AnswerAsync(PeerRequest.Parser.ParseFrom(question))).ToByteArray();
            }
            catch (Exception exception) when (Outcomes.IsExpected(exception) || exception is TimeoutException)
            {
                answer = new PeerAnswer { Failure = exception.Message }.ToByteArray();
            }

            _cluster.Network.Traffic?.Add($"{request.QuestionCase}", target, own, answer.Length);
            _cluster.Network.Send(target, own, answer, mayRepeat: false, () =>
                answered.SetResult(PeerAnswer.Parser.ParseFrom(answer))
            );
        }
    }

    private byte[] WithoutEntriesForLagging(byte[] batch, SimMachine receiver)
    {
        var (header, items) = ChannelCodec.Read(batch);
        var kept = Array.FindAll(items, item =>
            !_cluster.Network.Lagging.Contains((receiver, new RaftGroupId(item.GroupName, item.GroupIndex)))
            || item.Kind is not ChannelItemKind.Message
            || item.ReadMessage().Type is not (MessageType.MsgApp or MessageType.MsgSnap)
        );
        return kept.Length == items.Length ? batch : ChannelCodec.Encode(header, kept);
    }

    private async Task<PeerAnswer?> WithinTimeoutAsync(Task<PeerAnswer?> call) =>
        await call.CompletesWithinAsync(ResponseTimeout, own.Process.Clock, default)
            ? await call
            : new PeerAnswer { Failure = "the call has timed out" };

    // A machine without power stays silent. Orleans rejects calls to a silo that it knows to be dead.
    private bool Refuses(SimSilo target) =>
        silos.StatusOf(target.SiloAddress) is SiloStatus.Dead
        || (!target.Process.IsAlive && target.Machine.HasPower && !_cluster.Network.IsCut(own.Machine, target.Machine));
}
