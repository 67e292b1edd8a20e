using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

[Trait("Pace", "Light")]
public sealed class SilentConnectionTests
{
    [Fact]
    public async Task A_connection_stays_open_while_data_arrives_and_is_closed_after_the_timeout_without_any()
    {
        var (time, pipe, second) = (new FakeTimeProvider(), new Pipe(), TimeSpan.FromSeconds(1));
        var connection = new Connection { Transport = new Duplex(pipe.Reader, pipe.Writer) };
        var watcher = new SilentConnections(Options.Create(new RaftOptions()), time);
        var running = watcher.Watch(_ => connection.Aborted.Task, 5 * second)(connection);
        for (var beat = 0; beat < 20; beat++)
        {
            await pipe.Writer.WriteAsync(new byte[1]);
            connection.Transport.Input.AdvanceTo((await connection.Transport.Input.ReadAsync()).Buffer.End);
            await Task.Run(() => time.Advance(second));
        }

        Assert.False(connection.Aborted.Task.IsCompleted);
        var silentSince = time.GetUtcNow();
        while (!connection.Aborted.Task.IsCompleted && time.GetUtcNow() - silentSince < TimeSpan.FromDays(1))
        {
            await Task.Run(() => time.Advance(second));
        }

        Assert.True(time.GetUtcNow() - silentSince >= 5 * second);
        await running.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Contains("SilentConnectionTimeout", await connection.Aborted.Task, StringComparison.Ordinal);
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class Connection : ConnectionContext
    {
        public TaskCompletionSource<string> Aborted { get; } = new();

        public override IDuplexPipe Transport { get; set; } = null!;

        public override string ConnectionId { get; set; } = "";

        public override Microsoft.AspNetCore.Http.Features.IFeatureCollection Features { get; } = null!;

        public override IDictionary<object, object?> Items { get; set; } = new Dictionary<object, object?>();

        public override void Abort(ConnectionAbortedException abortReason) => Aborted.SetResult(abortReason.Message);
    }
}
