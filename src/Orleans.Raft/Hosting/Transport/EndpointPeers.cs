using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Orleans.Runtime;

namespace Orleans.Raft.Hosting;

/// <summary>Carries batches and questions to the endpoints of other silos, by grain calls.</summary>
internal sealed class EndpointPeers(RaftEndpointClient endpoints, SiloDirectory silos, CallRejections rejections)
    : ISiloLinks
{
    private readonly SilosWithoutRaft _withoutRaft = new(silos);

    /// <inheritdoc/>
    public void Send(string peer, byte[] batch) => Send(peer, new BatchBytes(batch));

    /// <inheritdoc/>
    public void Send(string peer, BatchBytes batch)
    {
        var address = silos.Find(peer)
            ?? throw new RaftUnavailableException($"No address of the silo {peer} is known yet.");
        if (_withoutRaft.Contains(address))
        {
            throw WithoutRaft(peer);
        }

        var sending = endpoints.On(address).DeliverAsync(batch);
        if (!sending.IsCompletedSuccessfully)
        {
            _ = WatchAsync(sending);
        }
    }

    /// <inheritdoc/>
    public async Task ProbeAsync(string peer)
    {
        try
        {
            if (
                silos.Find(peer) is { } address
                && !await _withoutRaft
                    .TryCallAsync(address, endpoints.On(address).IsThereAsync)
                    .WaitAsync(PeerClient.Timeout)
            )
            {
                throw WithoutRaft(peer);
            }
        }
        catch (TimeoutException)
        {
            // It hangs, or the way to it is cut: nothing is known of its process.
        }
        catch (Exception exception) when (CallRejections.IsRejection(exception))
        {
            throw new RaftUnavailableException(rejections.OnFailed(exception));
        }
    }

    /// <inheritdoc/>
    public async Task<PeerAnswer?> AskAsync(string address, PeerRequest request)
    {
        try
        {
            var question = new EndpointQuestion(request.Silo, request.Address) { Request = request.ToByteArray() };
            var silo = SiloAddress.FromParsableString(address);
            EndpointAnswer? answer = null;
            await _withoutRaft.TryCallAsync(silo, async () => answer = await endpoints.On(silo).AskAsync(question));
            return answer is null ? null : ReadAnswer(answer);
        }
        catch (Exception exception)
        {
            return new PeerAnswer { Failure = rejections.OnFailed(exception) };
        }
    }

    /// <summary>
    /// Reads an answer. A silo of the first release answers every question as one about the bootstrap.
    /// </summary>
    internal static PeerAnswer ReadAnswer(EndpointAnswer answer) =>
        answer.Answer is { } bytes
            ? PeerAnswer.Parser.ParseFrom(bytes)
            : new PeerAnswer
            {
                Bootstrap = new BootstrapAnswer { Silo = answer.Silo, Protocol = 1 },
            };

    // A one-way call fails only in an outgoing filter. The channel notices the lost batch by itself.
    private async Task WatchAsync(Task sending)
    {
        try
        {
            await sending.ConfigureAwait(false);
        }
        catch (Exception exception)
        {
            rejections.OnFailed(exception);
        }
    }

    private static RaftUnavailableException WithoutRaft(string peer) => new($"The silo {peer} runs without Raft.");
}
