using System.Net;
using System.Net.Sockets;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Opens a TCP connection to a host. A name may have several addresses, of which some drop all packets, as an IPv6
/// address does on a network that routes only IPv4. So the name is resolved first, within a limit of its own. Then the
/// addresses are tried side by side, and the first connection wins. Each attempt begins a moment after the one before,
/// or when that has failed, so a host whose first address works sees only one connection (RFC 8305).
/// </summary>
/// <param name="time">For the limits.</param>
internal sealed class Dialer(TimeProvider time)
{
    /// <summary>Finds the addresses of a name.</summary>
    public Func<string, CancellationToken, Task<IPAddress[]>> Resolve { get; init; } = Dns.GetHostAddressesAsync;

    /// <summary>Connects a socket.</summary>
    public Func<Socket, IPEndPoint, CancellationToken, ValueTask> Connect { get; init; } =
        static (socket, address, token) => socket.ConnectAsync(address, token);

    /// <summary>Returns the connected socket, and the address that has answered.</summary>
    /// <exception cref="SocketException">The name is unknown, or all addresses have refused.</exception>
    /// <exception cref="TransportException">The resolver or an address has not answered in time.</exception>
    public async Task<(Socket Socket, IPEndPoint Address)> DialAsync(string host, int port, CancellationToken stopping)
    {
        if (IPAddress.TryParse(host, out var literal))
        {
            return await AttemptAsync(new IPEndPoint(literal, port), stopping).ConfigureAwait(false);
        }

        // The system's resolver can't be canceled once it has begun.
        var limit = TransportLimits.ResolveTime;
        var found = await new ConnectionStepTimeout(
            limit,
            $"The name was not resolved within {limit.TotalSeconds} s.",
            time,
            stopping
        )
            .RunAsync(token => Resolve(host, token).WaitAsync(token))
            .ConfigureAwait(false);
        return found.Length == 0
            ? throw new SocketException((int)SocketError.HostNotFound)
            : await RaceAsync([.. found.Distinct().Select(one => new IPEndPoint(one, port))], stopping)
                .ConfigureAwait(false);
    }

    private async Task<(Socket, IPEndPoint)> RaceAsync(IPEndPoint[] addresses, CancellationToken stopping)
    {
        using var race = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var attempts = new List<Task<(Socket Socket, IPEndPoint Address)>>();
        while (!race.IsCancellationRequested)
        {
            // In this order, so that an attempt which succeeds meanwhile is either found here or awaited below.
            var open = attempts.FindAll(static attempt => !attempt.IsCompleted);
            var hasMore = attempts.Count < addresses.Length;
            if (attempts.Exists(static attempt => attempt.IsCompletedSuccessfully) || (!hasMore && open.Count == 0))
            {
                break;
            }

            if (hasMore)
            {
                attempts.Add(AttemptAsync(addresses[attempts.Count], race.Token));
                await Task.WhenAny([.. open, attempts[^1]])
                    .CompletesWithinAsync(TransportLimits.AttemptDelay, time, race.Token)
                    .ConfigureAwait(false);
            }
            else
            {
                await Task.WhenAny(open).ConfigureAwait(false);
            }
        }

        await race.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(attempts.Cast<Task>()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var connected = attempts.FindAll(static attempt => attempt.IsCompletedSuccessfully);
        if (connected.Count > 0)
        {
            connected[1..].ForEach(static late => late.Result.Socket.Dispose());
            return connected[0].Result;
        }

        stopping.ThrowIfCancellationRequested();
        var failures = attempts.ConvertAll(static attempt => attempt.Exception!.GetBaseException());
        var text = string.Join(
            "; ",
            addresses.Zip(failures, static (address, cause) => $"at {address}: {cause.Message}")
        );
        throw failures.TrueForAll(static failure => failure is SocketException)
            ? new SocketException((int)((SocketException)failures[0]).SocketErrorCode, text)
            : new TransportException(text);
    }

    private async Task<(Socket Socket, IPEndPoint Address)> AttemptAsync(IPEndPoint address, CancellationToken ending)
    {
        var target = address.Address.IsIPv4MappedToIPv6
            ? new IPEndPoint(address.Address.MapToIPv4(), address.Port)
            : address;
        var socket = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            var limit = TransportLimits.ConnectTime;
            await new ConnectionStepTimeout(limit, $"It took longer than {limit.TotalSeconds} s.", time, ending)
                .RunAsync(token => Connect(socket, target, token).AsTask())
                .ConfigureAwait(false);
            return (socket, address);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
