using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Orleans.Raft.Storage.Tests.Backup.Sinks;

/// <summary>What a <see cref="FaultyProxy"/> does to a request.</summary>
public enum Fault
{
    None,

    /// <summary>Answers 503, as a store that throttles.</summary>
    Throttle,

    /// <summary>Answers 501, as a server that lacks a feature.</summary>
    NotImplemented,

    /// <summary>Answers 400, as other servers do that lack a feature.</summary>
    BadRequest,

    /// <summary>Answers 403, as for credentials that lack a right.</summary>
    Deny,

    /// <summary>Passes half of the request's body on, and closes the connection.</summary>
    CutRequest,

    /// <summary>Lets the store carry the request out, and closes the connection instead of answering.</summary>
    LoseAnswer,

    /// <summary>Closes the connection after a megabyte of the answer.</summary>
    CutAnswer,

    /// <summary>Keeps the connection open and silent after a megabyte of the answer.</summary>
    StallAnswer,

    /// <summary>Never answers.</summary>
    Silence,
}

/// <summary>An HTTP proxy in front of a server on loopback. Each connection carries one request.</summary>
internal sealed class FaultyProxy : IAsyncDisposable
{
    private const int Megabyte = 1 << 20;

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<(Func<string, bool> Applies, Fault Fault)> _planned = new();
    private readonly int _port;
    private readonly string _busyCode;
    private readonly Task _accepting;

    /// <param name="port">The server's port.</param>
    /// <param name="busyCode">The error code with which that kind of store throttles.</param>
    public FaultyProxy(int port, string busyCode)
    {
        (_port, _busyCode) = (port, busyCode);
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public string Endpoint => $"http://{_listener.LocalEndpoint}";

    /// <summary>The request line and headers of each request so far.</summary>
    public ConcurrentQueue<string> Requests { get; } = new();

    /// <summary>Decides about the requests that get none of the planned faults.</summary>
    public Func<string, Fault> Otherwise { get; set; } = _ => Fault.None;

    public bool HasCausedAll => _planned.IsEmpty;

    /// <summary>Gives each of the faults to one request that meets a condition, after those planned before.</summary>
    public void Plan(Func<string, bool> applies, params Fault[] faults) =>
        Array.ForEach(faults, fault => _planned.Enqueue((applies, fault)));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting;
        _listener.Dispose();
    }

    private async Task AcceptAsync()
    {
        var serving = new List<Task>();
        try
        {
            while (true)
            {
                serving.Add(ServeAsync(await _listener.AcceptTcpClientAsync(_stop.Token)));
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(serving);
        }
    }

    private async Task ServeAsync(TcpClient client)
    {
        using (client)
        {
            try
            {
                await RelayAsync(client.GetStream());
            }
            catch (Exception exception) when (exception is IOException or OperationCanceledException)
            {
                // The client has given the request up, or the test is over.
            }
        }
    }

    private async Task RelayAsync(NetworkStream client)
    {
        var lines = await ReadHeadAsync(client);
        if (lines.RemoveAll(line => Is(line, "Expect")) > 0)
        {
            await SendAsync(client, "HTTP/1.1 100 Continue\r\n\r\n");
        }

        var body = new byte[lines.Find(line => Is(line, "Content-Length")) is { } length ? int.Parse(length[15..]) : 0];
        await client.ReadExactlyAsync(body, _stop.Token);
        var head = string.Join("\r\n", lines.Where(line => !Is(line, "Connection")));
        Requests.Enqueue(head);
        var fault =
            _planned.TryPeek(out var next) && next.Applies(head) && _planned.TryDequeue(out next)
                ? next.Fault
                : Otherwise(head);
        await (
            fault switch
            {
                Fault.Throttle => RefuseAsync(client, 503, _busyCode),
                Fault.NotImplemented => RefuseAsync(client, 501, "NotImplemented"),
                Fault.BadRequest => RefuseAsync(client, 400, "NotImplemented"),
                Fault.Deny => RefuseAsync(client, 403, "AccessDenied"),
                Fault.Silence => SilenceAsync(),
                _ => ForwardAsync(client, head, body, fault),
            }
        );
    }

    private async Task ForwardAsync(NetworkStream client, string head, byte[] body, Fault fault)
    {
        using var connection = new TcpClient();
        await connection.ConnectAsync(IPAddress.Loopback, _port, _stop.Token);
        var server = connection.GetStream();
        await SendAsync(server, $"{head}\r\nConnection: close\r\n\r\n");
        await server.WriteAsync(
            body.AsMemory(0, fault == Fault.CutRequest ? body.Length / 2 : body.Length),
            _stop.Token
        );
        switch (fault)
        {
            case Fault.None:
                await server.CopyToAsync(client, _stop.Token);
                break;
            case Fault.LoseAnswer:
                await server.CopyToAsync(Stream.Null, _stop.Token);
                break;
            case Fault.CutAnswer or Fault.StallAnswer:
                var first = new byte[Megabyte];
                var count = await server.ReadAtLeastAsync(first, Megabyte, throwOnEndOfStream: false, _stop.Token);
                await client.WriteAsync(first.AsMemory(0, count), _stop.Token);
                connection.Close();
                await (fault == Fault.StallAnswer ? SilenceAsync() : Task.CompletedTask);
                break;
        }
    }

    private Task RefuseAsync(Stream client, int status, string code)
    {
        var body = $"<?xml version=\"1.0\"?><Error><Code>{code}</Code><Message>From the proxy.</Message></Error>";
        return SendAsync(
            client,
            $"HTTP/1.1 {status} {code}\r\nx-ms-error-code: {code}\r\nContent-Type: application/xml\r\n"
                + $"Content-Length: {body.Length}\r\nConnection: close\r\n\r\n{body}"
        );
    }

    private async Task<List<string>> ReadHeadAsync(Stream client)
    {
        var (head, one) = (new StringBuilder(), new byte[1]);
        while (head is not [.., '\r', '\n', '\r', '\n'])
        {
            await client.ReadExactlyAsync(one, _stop.Token);
            head.Append((char)one[0]);
        }

        return [.. $"{head}".Split("\r\n", StringSplitOptions.RemoveEmptyEntries)];
    }

    private Task SilenceAsync() => new TaskCompletionSource().Task.WaitAsync(_stop.Token);

    private Task SendAsync(Stream stream, string text) =>
        stream.WriteAsync(Encoding.ASCII.GetBytes(text), _stop.Token).AsTask();

    private static bool Is(string line, string header) =>
        line.StartsWith($"{header}:", StringComparison.OrdinalIgnoreCase);
}
