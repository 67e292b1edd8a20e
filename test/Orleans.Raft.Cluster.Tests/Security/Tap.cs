using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>Passes the connections to one loopback port on to another, and records all their bytes.</summary>
internal sealed class Tap : IDisposable
{
    private readonly TcpListener _listener;
    private readonly StringBuilder _recording = new();

    public Tap(int from, int to)
    {
        _listener = new(IPAddress.Loopback, from);
        _listener.Start();
        _ = AcceptAsync(to);
    }

    /// <summary>What has passed since the last call, one character for each byte.</summary>
    public string Take()
    {
        lock (_recording)
        {
            var text = $"{_recording}";
            _recording.Clear();
            return text;
        }
    }

    public void Dispose() => _listener.Dispose();

    // These tasks end with an error when the listener or one of the two ends closes.
    private async Task AcceptAsync(int to)
    {
        while (true)
        {
            PassAsync(await _listener.AcceptTcpClientAsync(), to).Ignore();
        }
    }

    private async Task PassAsync(TcpClient accepted, int to)
    {
        using var near = accepted;
        using var far = new TcpClient { NoDelay = true };
        near.NoDelay = true;
        await far.ConnectAsync(IPAddress.Loopback, to);
        await Task.WhenAny(CopyAsync(near.GetStream(), far.GetStream()), CopyAsync(far.GetStream(), near.GetStream()));
    }

    private async Task CopyAsync(Stream from, Stream to)
    {
        var buffer = new byte[1 << 16];
        while (await from.ReadAsync(buffer) is > 0 and var count)
        {
            lock (_recording)
            {
                _recording.Append(Encoding.Latin1.GetString(buffer, 0, count));
            }

            await to.WriteAsync(buffer.AsMemory(0, count));
        }
    }
}
