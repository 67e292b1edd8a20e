using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Finds silos of the 0.1.0 preview that still run, before a voter converts its directory. Other voters are dialed. Silos
/// that don't vote have no port to dial, but they dial every voter, and identify themselves to a listener that speaks
/// their protocol.
/// </summary>
internal sealed class PreviewSilos : ITransportHandler
{
    private readonly TaskCompletionSource<string> _found = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Describes such a silo, with the remedy; null if none shows.</summary>
    public static async Task<string?> FindAsync(
        VoterSettings settings,
        ClusteringNode node,
        CancellationToken cancellationToken
    )
    {
        var silos = new PreviewSilos();
        var self = new PeerIdentity(node.Name, Guid.Empty, 0, Guid.Empty);
        var handshake = new Handshake(node.ClusterId, settings.Process.Secret, () => self) { Protocol = 1 };
        await using var listener = new Listener(handshake, silos, settings.ServerTls, node.Time, NullLogger.Instance);
        settings.StartListening(listener, settings.Listen!);
        var deadline = Deadline.After(settings.EarlierSilosTime, node.Time);
        if (await node.Links.FindOtherProtocolAsync().ConfigureAwait(false) is { } voter)
        {
            return voter;
        }

        await silos._found.Task.CompletesWithinAsync(deadline.Left, node.Time, cancellationToken).ConfigureAwait(false);
        cancellationToken.ThrowIfCancellationRequested();
        return silos._found.Task.IsCompleted ? await silos._found.Task.ConfigureAwait(false) : null;
    }

    /// <summary>Refuses every peer. A client has no data, and does not prevent the conversion.</summary>
    public string Admit(PeerIdentity peer)
    {
        if (peer.IsSilo)
        {
            _found.TrySetResult($"Silo {peer.Silo} runs the first release. {TransportLimits.ProtocolHint}");
        }

        return TransportLimits.ProtocolHint;
    }

    /// <inheritdoc/>
    public void OnBatch(PeerIdentity peer, ReadOnlyMemory<byte> body) => throw new UnreachableException();

    /// <inheritdoc/>
    public Task<Answer> AnswerAsync(
        PeerIdentity peer,
        FrameKind kind,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    ) => throw new UnreachableException();
}
