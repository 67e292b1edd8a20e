using System.Net;
using System.Net.Sockets;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// TCP as one process has it. Bytes arrive in order, and wait while the way is cut. The machine, not the process, accepts
/// connections and resets those of a process that has ended, unless it has no power. A machine's port is its number.
/// </summary>
internal sealed class SimTcp(SimVoter own) : VoterNetwork, IListeningPort
{
    private static readonly TimeSpan Retransmission = Millis(200);

    private readonly Queue<End> _backlog = [];
    private readonly List<End> _open = [];
    private TaskCompletionSource? _accepting;
    private bool _isListening;

    public IPEndPoint EndPoint => new(IPAddress.Loopback, Machine.Number);

    private SimMachine Machine => own.Machine;

    private SimProcess Process => own.Process;

    private World World => Machine.World;

    public override async Task<(Stream Stream, IPEndPoint Address)> DialAsync(
        Dialer dialer,
        string host,
        int port,
        CancellationToken stopping
    )
    {
        var machine = Machine.Cluster.Machines[port - 1];
        var isSilent = !machine.HasPower || IsCut(machine) || Machine.Cluster.Network.IsCut(machine, Machine);
        await World
            .WaitAsync(isSilent ? TransportLimits.ConnectTime : Machine.Cluster.Network.NextLatency())
            .WaitAsync(stopping);
        if (isSilent)
        {
            throw new TransportException("It took too long.");
        }

        if (own.Cluster.Find(machine)?.Network is not { _isListening: true, Process.IsAlive: true } other)
        {
            throw new SocketException((int)SocketError.ConnectionRefused);
        }

        var near = new End(this);
        near.Far = new End(other) { Far = near };
        other._backlog.Enqueue(near.Far);
        other.Process.After(Millis(0.01), () => other._accepting?.TrySetResult());
        return (near, other.EndPoint);
    }

    public override IListeningPort Listen(IPEndPoint address)
    {
        _isListening = true;
        return this;
    }

    public async Task<(Stream Stream, EndPoint? Remote)> AcceptAsync(CancellationToken cancellationToken)
    {
        while (_backlog.Count == 0)
        {
            await (_accepting = new()).Task.WaitAsync(cancellationToken);
        }

        var end = _backlog.Dequeue();
        return (end, end.Far.Host.EndPoint);
    }

    /// <summary>Stops listening.</summary>
    public void Dispose()
    {
        _isListening = false;
        while (_backlog.TryDequeue(out var end))
        {
            end.Dispose();
        }
    }

    /// <summary>Closes the connections of a process that has ended.</summary>
    public void CloseAll() => _open.ToList().ForEach(static end => end.Dispose());

    private bool IsCut(SimMachine to) => Machine.Cluster.Network.IsCut(Machine, to);

    /// <summary>One end of a connection. An empty segment stands for its close.</summary>
    private sealed class End : Stream
    {
        private readonly Queue<byte[]> _underWay = [];
        private readonly Queue<byte[]> _arrived = [];
        private TaskCompletionSource? _reading;
        private int _offset;
        private bool _isClosed;
        private bool _isCarrying;

        public End(SimTcp host)
        {
            Host = host;
            host._open.Add(this);
        }

        public SimTcp Host { get; }

        public End Far { get; set; } = null!;

        public override bool CanRead => true;

        public override bool CanWrite => true;

        public override bool CanSeek => false;

        public override long Length => throw new NotSupportedException();

        public override long Position
        {
            get => throw new NotSupportedException();
            set => throw new NotSupportedException();
        }

        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            while (_arrived.Count == 0 && !_isClosed)
            {
                await (_reading = new()).Task.WaitAsync(cancellationToken);
            }

            ObjectDisposedException.ThrowIf(_isClosed, this);
            var next = _arrived.Peek();
            var count = Math.Min(buffer.Length, next.Length - _offset);
            next.AsSpan(_offset, count).CopyTo(buffer.Span);
            _offset += count;
            if (_offset == next.Length && next.Length > 0)
            {
                _arrived.Dequeue();
                _offset = 0;
            }

            return count;
        }

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            Send(buffer.ToArray());
            return default;
        }

        public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public override void Flush() { }

        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            if (!_isClosed)
            {
                _isClosed = true;
                Host._open.Remove(this);
                Send([]);
                Wake();
            }

            base.Dispose(disposing);
        }

        private void Wake() => Host.Process.After(TimeSpan.Zero, () => _reading?.TrySetResult());

        private void Send(byte[] segment)
        {
            _underWay.Enqueue(segment);
            if (!_isCarrying)
            {
                _isCarrying = true;
                Host.World.Outside.After(Host.Machine.Cluster.Network.NextLatency(), Carry);
            }
        }

        private void Carry()
        {
            if (Far._isClosed)
            {
                _underWay.Clear();
            }
            else if (Host.IsCut(Far.Host.Machine) || !Far.Host.Machine.HasPower)
            {
                Host.World.Outside.After(Retransmission, Carry);
                return;
            }
            else if (!Far.Host.Process.IsAlive)
            {
                // The machine has come back after a power cut, and does not know the connection.
                Far.Dispose();
            }

            _isCarrying = false;
            while (_underWay.TryDequeue(out var segment))
            {
                Far._arrived.Enqueue(segment);
            }

            Far.Wake();
        }
    }
}
