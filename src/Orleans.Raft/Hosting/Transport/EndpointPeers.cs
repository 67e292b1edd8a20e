using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Orleans.Runtime;

namespace Orleans.Raft.Hosting;

/// <summary>Carries batches and questions to the endpoints of other silos, by grain calls.</summary>
internal sealed class EndpointPeers(RaftEndpointClient endpoints, SiloDirectory silos) : IPeers, IChannelTransport
{
    /// <inheritdoc/>
    public void Send(string peer, byte[] batch)
    {
        var address = silos.Find(peer)
            ?? throw new RaftUnavailableException($"No address of the silo {peer} is known yet.");
        endpoints.On(address).DeliverAsync(batch).Ignore();
    }

    /// <inheritdoc/>
    public async Task ProbeAsync(string peer)
    {
        try
        {
            await (
                silos.Find(peer) is { } address ? endpoints.On(address).IsThereAsync() : Task.CompletedTask
            ).WaitAsync(PeerClient.Timeout);
        }
        catch (TimeoutException)
        {
            // It hangs, or the way to it is cut: nothing is known of its process.
        }
    }

    /// <inheritdoc/>
    public async Task<PeerAnswer?> AskAsync(string address, PeerRequest request)
    {
        try
        {
            var question = new EndpointQuestion(request.Silo, request.Address) { Request = request.ToByteArray() };
            return ReadAnswer(await endpoints.On(SiloAddress.FromParsableString(address)).AskAsync(question));
        }
        catch (OrleansMessageRejectionException exception)
            when (exception.Message.Contains("not active on this silo", StringComparison.Ordinal))
        {
            // An endpoint is registered before its silo joins membership, so a silo that rejects the call runs without
            // Raft. Orleans reports this by the message's text only; with another text the silo counts as one that does
            // not answer.
            return null;
        }
        catch (Exception exception)
        {
            return new PeerAnswer { Failure = exception.Message };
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
}
