using System.Net.Sockets;
using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Finds out whether the cluster of a stopped silo still runs, before a recovery gives it up
/// (docs/safety/liveness.md#health). The silo's copy of the membership table has the voters' addresses. Only a connection
/// is opened to each, which needs neither the secret nor a certificate, and passes a network that drops large packets.
/// </summary>
internal static class FormerClusterProbe
{
    // A proxy closes the connection within this time if its voter is down.
    private static readonly TimeSpan ClosingTime = TimeSpan.FromSeconds(2);

    /// <summary>The voters by the table in a voter's folder; none if that has no replica of the table.</summary>
    public static async Task<(string Name, string Address)[]> ReadAsync(
        ILogStoreFactory logs,
        IStateStoreFactory stateStores,
        LogStoreSettings folder
    )
    {
        var id = CatalogGroups.MetaId;
        var none = CancellationToken.None;
        folder = folder with { IsSmall = true };
        await using var store = await logs.OpenAsync(folder, none).ConfigureAwait(false);
        if (
            !store.Groups.Contains(id)
            || await store.OpenAsync(id, none).ConfigureAwait(false) is not { Metadata.IsEmpty: false } log
            || MetaCodec.ReadRecord(log.Metadata) is not { Replica.IsNone: false } record
        )
        {
            return [];
        }

        await using var states = await stateStores.OpenAsync(folder, store, none).ConfigureAwait(false);
        var table = new TableMachine(new MetaMachine(record.Genesis), cluster: null);
        new SurvivingGroup(id, log, record.Replica, states.GetApplied(log.Generation), null).Replay(
            table,
            states,
            static message => new NotSupportedException(message)
        );
        return [.. table.View.Voters.Values.Select(static one => (one.Name, one.Address)).Distinct()];
    }

    /// <summary>Whether a process at an address takes a connection and keeps it. A voter with TLS sends nothing first.</summary>
    public static async Task<bool> AnswersAsync(string address)
    {
        if (!VoterAddress.TryParse(address, out var host, out var port))
        {
            return false;
        }

        var time = Platform.Current.Time;
        try
        {
            using var socket = (
                await new Dialer(time).DialAsync(host, port, CancellationToken.None).ConfigureAwait(false)
            ).Socket;
            using var limit = new CancellationTokenSource(ClosingTime, time);
            return await socket.ReceiveAsync(new byte[1], limit.Token).ConfigureAwait(false) > 0;
        }
        catch (Exception failure) when (failure is SocketException or TransportException or OperationCanceledException)
        {
            return failure is OperationCanceledException;
        }
    }
}
