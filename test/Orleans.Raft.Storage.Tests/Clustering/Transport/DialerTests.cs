using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Names with several addresses. Only loopback is dialed: the other addresses are silent by a fake.</summary>
public sealed class DialerTests
{
    private static readonly IPAddress Silent = IPAddress.Parse("192.0.2.1");
    private static readonly IPAddress Refusing = IPAddress.Parse("192.0.2.2");

    private readonly FakeTimeProvider _time = new();
    private readonly List<IPAddress> _dialed = [];

    [Fact]
    public async Task A_link_connects_although_the_first_address_is_silent_and_logs_the_one_that_answered()
    {
        var log = new LogLines();
        await using var server = new StubHandler(log);
        await using var link = new Link(
            "s1",
            StubHandler.HandshakeOf("s2"),
            _ => [$"voter.example:{server.Port}"],
            null,
            TimeProvider.System,
            log
        )
        {
            Dialer = DialerOf(Task.FromResult<IPAddress[]>([Silent, IPAddress.Loopback]), TimeProvider.System),
        };
        link.Start();
        var line = $"is connected at voter.example:{server.Port} (127.0.0.1:{server.Port})";
        await Until.TrueAsync(() => log.ToString().Contains(line, StringComparison.Ordinal), "the link stands");
    }

    [Fact]
    public async Task A_resolver_may_take_five_seconds_and_a_working_address_is_the_last_one_dialed()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var resolved = new TaskCompletionSource<IPAddress[]>();
        var dialing = DialerOf(resolved.Task, _time)
            .DialAsync("voter.example", ((IPEndPoint)listener.LocalEndpoint).Port, default);
        _time.Advance(TimeSpan.FromSeconds(5.5));
        resolved.SetResult([Refusing, IPAddress.Loopback, Silent]);

        using var socket = (await dialing.WaitAsync(Until.Limit)).Socket;
        Assert.Equal([Refusing, IPAddress.Loopback], _dialed);
    }

    [Fact]
    public async Task A_resolver_that_never_answers_is_named()
    {
        var dialing = DialerOf(new TaskCompletionSource<IPAddress[]>().Task, _time)
            .DialAsync("voter.example", 1, default);
        _time.Advance(TransportLimits.ResolveTime);
        Assert.Contains("not resolved", (await Assert.ThrowsAsync<TransportException>(() => dialing)).Message);
    }

    [Fact]
    public async Task A_failure_names_each_address_with_its_cause()
    {
        var dialing = DialerOf(Task.FromResult<IPAddress[]>([Refusing, Silent]), _time)
            .DialAsync("voter.example", 1, default);
        await Until.TrueAsync(
            () =>
            {
                _time.Advance(TransportLimits.ConnectTime);
                return dialing.IsCompleted;
            },
            "all attempts have ended"
        );
        var failure = await Assert.ThrowsAsync<TransportException>(() => dialing);
        Assert.Equal("at 192.0.2.2:1: refused; at 192.0.2.1:1: It took longer than 2 s.", failure.Message);
    }

    [Fact]
    public async Task A_stop_ends_all_attempts()
    {
        using var stopping = new CancellationTokenSource();
        var dialing = DialerOf(Task.FromResult<IPAddress[]>([Silent, Refusing]), _time)
            .DialAsync("voter.example", 1, stopping.Token);
        await stopping.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => dialing);
    }

    private Dialer DialerOf(Task<IPAddress[]> addresses, TimeProvider time) =>
        new(time)
        {
            Resolve = (_, _) => addresses,
            Connect = (socket, target, token) =>
            {
                _dialed.Add(target.Address);
                return IPAddress.IsLoopback(target.Address) ? socket.ConnectAsync(target, token)
                    : target.Address.Equals(Silent) ? new(new TaskCompletionSource().Task.WaitAsync(token))
                    : throw new SocketException((int)SocketError.ConnectionRefused, "refused");
            },
        };
}
