using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Closes connections between silos on which nothing arrives, if <see cref="RaftOptions.SilentConnectionTimeout"/> is
/// set. Orleans fails the pending requests to a silo when that silo is declared dead. But it keeps the connection for
/// ten more seconds, and sends later requests on it, which then wait for their response timeout. A paused or
/// unreachable silo's connections are open and silent. If they are closed shortly before it is declared dead, nothing
/// can be sent on them.
/// </summary>
internal sealed class SilentConnections(IOptions<RaftOptions> raft, TimeProvider time)
    : IConfigureOptions<SiloConnectionOptions>
{
    // Silence is counted in ticks of a timer, so that a pause of this process is not blamed on the other silos.
    private const int MaxSilentIntervals = 5;

    /// <inheritdoc/>
    public void Configure(SiloConnectionOptions options)
    {
        if (raft.Value.SilentConnectionTimeout is { } timeout)
        {
            options.ConfigureSiloOutboundConnection(builder => builder.Use(next => Watch(next, timeout)));
            options.ConfigureSiloInboundConnection(builder => builder.Use(next => Watch(next, timeout)));
        }
    }

    /// <summary>Wraps the handler of a connection.</summary>
    public ConnectionDelegate Watch(ConnectionDelegate next, TimeSpan timeout) =>
        async connection =>
        {
            var transport = connection.Transport;
            var input = new ActivityTrackingReader(transport.Input);
            connection.Transport = new DuplexPipe(input, transport.Output);
            using var closed = new CancellationTokenSource();
            var watching = WatchAsync(connection, input, timeout, closed.Token);
            try
            {
                await next(connection);
            }
            finally
            {
                connection.Transport = transport;
                await closed.CancelAsync();
                await watching;
            }
        };

    private async Task WatchAsync(
        ConnectionContext connection,
        ActivityTrackingReader input,
        TimeSpan timeout,
        CancellationToken closed
    )
    {
        using var timer = new PeriodicTimer(timeout / MaxSilentIntervals, time);
        for (var silent = 0; silent < MaxSilentIntervals; silent = input.HasHeard() ? 0 : silent + 1)
        {
            try
            {
                await timer.WaitForNextTickAsync(closed);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }

        connection.Abort(
            new ConnectionAbortedException(
                $"The other silo sent nothing for RaftOptions.SilentConnectionTimeout, {timeout}."
            )
        );
    }

    /// <summary>Passes all data on, and remembers that some has arrived.</summary>
    private sealed class ActivityTrackingReader(PipeReader inner) : PipeReader
    {
        private int _hasHeard;

        /// <summary>Whether data has arrived since the last call.</summary>
        public bool HasHeard() => Interlocked.Exchange(ref _hasHeard, 0) != 0;

        public override bool TryRead(out ReadResult result)
        {
            var hasRead = inner.TryRead(out result);
            if (hasRead)
            {
                Volatile.Write(ref _hasHeard, 1);
            }

            return hasRead;
        }

        // Pooled, because this runs for every batch of messages.
        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            var result = await inner.ReadAsync(cancellationToken);
            Volatile.Write(ref _hasHeard, 1);
            return result;
        }

        public override void AdvanceTo(SequencePosition consumed) => inner.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
            inner.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);
    }
}
