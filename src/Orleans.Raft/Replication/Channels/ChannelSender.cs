using System.Runtime.InteropServices;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// The sending half of a channel, which carries the messages of all groups from this silo to one other silo, the peer
/// (docs/safety/liveness.md#channels).
/// </summary>
/// <remarks>
/// <para>
/// <b>Why it exists.</b> The transport offers only one-way calls. They are costly, may be lost or reordered, and queue
/// without limit for a peer that hangs. Raft tolerates lost messages, so a channel never retransmits. It gathers many
/// messages (<em>frames</em>) into one call (a <em>batch</em>), bounds what is queued, and tells the replicas quickly
/// when something may have been lost.
/// </para>
/// <para>
/// <b>Receipts.</b> Batches are numbered, and none is answered. The header of every batch in the other direction says
/// which numbers have arrived, so this class also writes the receipts for the peer (<see cref="ReceivedBatches"/>). A
/// batch is <em>open</em> until its receipt comes (<see cref="InFlightBatches"/>). The first few open batches let the
/// peer wait for a batch of its own, or for its next tick. A further or a large one asks for its receipt at once, and
/// frames that come meanwhile share the next batch. So a quiet channel adds no delay, and a busy one makes few calls.
/// More batches may be open to a peer at a <see cref="Replication.NetworkDelay"/>.
/// </para>
/// <para>
/// <b>Two states.</b> A channel starts <em>broken</em>: it refuses entries, and sends only empty batches
/// (<em>handshakes</em>), one at a time. The first receipt names the peer's incarnation, and the channel is
/// <em>connected</em>. It breaks again when a receipt is overdue (<see cref="ChannelDeadline"/>), a call fails, or
/// another incarnation of the peer speaks. A break drops all that is queued and begins a new <em>session</em>, whose
/// higher number lets the peer discard late batches. When a receipt is late but not yet overdue, a two-way call probes
/// the peer, since that fails at once for a process that has ended. An idle channel sends empty batches as heartbeats
/// (<see cref="HeartbeatThrottle"/>).
/// </para>
/// <para>
/// <b>Three queues.</b> <em>Control</em> frames, such as heartbeats and votes, go first and have the last open batch to
/// themselves, so that bulk data causes no elections. <em>Load</em> is entries and requests: groups take turns
/// (<see cref="ChannelLoad"/>), and the bytes in flight follow the link's speed (<see cref="ChannelFlowControl"/>).
/// <em>Parts</em> of snapshots travel one at a time, outside the numbered batches (<see cref="SnapshotPartSender"/>).
/// </para>
/// <para>
/// <b>Threads.</b> Any thread may queue a frame. One lock guards all state, and methods that end in <c>_Locked</c>
/// expect it to be held. Only <see cref="Flush"/>, on the channels' scheduler, sends. The transport and the events are
/// called outside the lock.
/// </para>
/// </remarks>
internal sealed class ChannelSender
{
    // A near silo answers within a fraction of this.
    private static readonly TimeSpan LateAnswer = TimeSpan.FromMilliseconds(10);

    // Interval at which the round trip is measured when no batch requests its receipt otherwise.
    private static readonly TimeSpan MeasuringInterval = TimeSpan.FromSeconds(1);

    // The peer's process is probed after this fraction of a batch's deadline.
    private const int ProbesPerDeadline = 4;

    // From this many bytes on, a batch's round trip measures the link's capacity and not only its latency.
    private const int MeasuredBytes = 16 * 1024;

    private readonly Lock _gate = new();
    private readonly string _peer;
    private readonly ChannelSettings _settings;
    private readonly IChannelTransport _transport;
    private readonly IReplicaScheduler _scheduler;
    private readonly IReplicaClock _clock;
    private readonly IChannelEvents _events;
    private readonly Queue<ChannelFrame> _control = new();

    // Of the batch that is being made; used by the scheduler only.
    private readonly List<ChannelItem> _frames = [];
    private readonly ChannelLoad _load;
    private readonly ChannelFlowControl _flow;
    private readonly ChannelDeadline _deadline;
    private readonly SnapshotPartSender _parts;
    private readonly InFlightBatches _open;
    private readonly ReceivedBatches _received = new();
    private readonly SlowRoundTrips _slow = new();

    // The peer's incarnation once it has a batch of this session; default while the channel is broken.
    private StoreIdentity _peerIncarnation;
    private StoreIdentity _lastIncarnation;
    private volatile SiloShutdownPhase _peerPhase;
    private SiloLoad _peerLoad;
    private TimeSpan _silentSince;
    private long _controlBytes;
    private bool _isFlushPosted;
    private bool _isProbing;
    private TimeSpan _lastSent = TimeSpan.FromDays(-1);
    private TimeSpan _lastReceiptRequest = TimeSpan.FromDays(-1);
    private TimeSpan _nextHandshake = TimeSpan.FromDays(-1);
    private bool _hasAddress = true;
    private int _stretch = 1;
    private long _dropped;

    public ChannelSender(
        string peer,
        ChannelSettings settings,
        IChannelTransport transport,
        IReplicaScheduler scheduler,
        IReplicaClock clock,
        IChannelEvents events,
        long firstSession = 1
    )
    {
        _open = new InFlightBatches(firstSession);
        _peer = peer;
        _settings = settings;
        _transport = transport;
        _scheduler = scheduler;
        _clock = clock;
        _events = events;
        _silentSince = clock.Now;
        _load = new ChannelLoad(settings.WindowBytes);
        _parts = new SnapshotPartSender(settings.PartWindowBytes);
        _deadline = new ChannelDeadline(settings.Deadline);
        _flow = new ChannelFlowControl(settings, _deadline);
    }

    /// <summary>Frames that were refused, lost with a break, or addressed to an incarnation that is over.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    /// <summary>The bytes of all batches so far.</summary>
    public long SentBytes { get; private set; }

    /// <summary>The number of its present session. Read on the channels' scheduler.</summary>
    public long Session => _open.Session;

    /// <summary>Bytes of load waiting or on their way.</summary>
    public long WindowBytes
    {
        get
        {
            lock (_gate)
            {
                return _load.Bytes;
            }
        }
    }

    /// <summary>Bytes of everything that waits or is on its way.</summary>
    public long HeldBytes
    {
        get
        {
            lock (_gate)
            {
                return _load.Bytes + _controlBytes + _parts.Bytes;
            }
        }
    }

    /// <summary>The peer's incarnation by its last batch; default while the channel is broken.</summary>
    public StoreIdentity PeerIncarnation
    {
        get
        {
            lock (_gate)
            {
                return _peerIncarnation;
            }
        }
    }

    /// <summary>How far the peer's shutdown has come, by the last batch of its present incarnation.</summary>
    public SiloShutdownPhase PeerPhase => _peerPhase;

    /// <summary>The peer's load by its last batch; null while the channel is broken.</summary>
    public SiloLoad? PeerLoad
    {
        get
        {
            lock (_gate)
            {
                return _peerIncarnation.IsDefault ? null : _peerLoad;
            }
        }
    }

    /// <summary>How far away the peer is; null while the channel is broken.</summary>
    public NetworkDelay? NetworkDelay
    {
        get
        {
            lock (_gate)
            {
                return _peerIncarnation.IsDefault ? null : _flow.NetworkDelay;
            }
        }
    }

    /// <inheritdoc cref="SlowRoundTrips.Read"/>
    public (int Seconds, TimeSpan Trip) Slowness
    {
        get
        {
            lock (_gate)
            {
                return _slow.Read(_clock.Now);
            }
        }
    }

    /// <summary>Since when the peer has not answered; null while it does.</summary>
    public TimeSpan? SilentSince
    {
        get
        {
            lock (_gate)
            {
                return _peerIncarnation.IsDefault ? _silentSince : null;
            }
        }
    }

    /// <summary>
    /// True when the channel needs ticks only for heartbeats: nothing waits or is under way, and the peer answers, or
    /// has been lost and has no address.
    /// </summary>
    public bool IsIdle
    {
        get
        {
            lock (_gate)
            {
                return _open.Count + _control.Count + _load.Count + _parts.Bytes == 0
                    && !_received.IsDue
                    && (
                        _peerIncarnation.IsDefault
                            ? !_hasAddress && _clock.Now - _silentSince > _settings.Deadline
                            : _peerPhase == SiloShutdownPhase.Running
                    );
            }
        }
    }

    // The end of a peer that stops is to be noticed soon.
    private TimeSpan IdleInterval =>
        _peerPhase == SiloShutdownPhase.Running ? _settings.IdleInterval * _stretch : _settings.BeatInterval;

    /// <summary>
    /// The next tick sends a heartbeat, whenever the last batch left, unless heartbeats are stretched.
    /// </summary>
    public void MakeHeartbeatDue()
    {
        lock (_gate)
        {
            if (_stretch == 1)
            {
                _lastSent = _clock.Now - IdleInterval;
            }
        }
    }

    /// <summary>Queues a frame. False when it was refused: the window is full, or the peer does not answer.</summary>
    public bool TrySend(in ChannelFrame frame)
    {
        lock (_gate)
        {
            if (frame.Size > _settings.MaxFrameBytes)
            {
                // Sending it would fail, and break the channel for all groups each time that its group retries.
                Drop_Locked(DropReason.TooLarge);
                return false;
            }

            if (!TryQueue_Locked(frame))
            {
                Drop_Locked(_peerIncarnation.IsDefault ? DropReason.Silent : DropReason.WindowFull);
                return false;
            }

            PostFlush_Locked();
            return true;
        }
    }

    /// <summary>
    /// Breaks the session when a batch is overdue; sends a handshake or a heartbeat when nothing was sent lately; sends
    /// a receipt that has found no batch.
    /// </summary>
    /// <param name="stretch">The factor by which heartbeats may be rarer.</param>
    public void OnTick(int stretch = 1)
    {
        var isOverdue = false;
        var isLate = false;
        var hasAddress = _settings.HasAddress(_peer);
        var now = _clock.Now;
        lock (_gate)
        {
            isOverdue = _open.IsAny(batch => now - batch.SentAt > DeadlineFor(batch));
            if (isOverdue)
            {
                Break_Locked();
            }

            isLate = !_isProbing && _open.IsAny(batch => now - batch.SentAt > _deadline.Deadline / ProbesPerDeadline);
            _isProbing |= isLate;
            ForgetOverduePart_Locked(now);
            SeeAddress_Locked(hasAddress);

            // A peer that is declared dead is to be given up soon, and each change of a silo's load is to be known
            // soon.
            _stretch = stretch > 1 && hasAddress && _peerLoad.KeepsUp && _settings.Load().KeepsUp ? stretch : 1;
            if (
                _received.OnTick(_settings.ReceiptTicks)
                || _control.Count + _load.Count > 0
                || (_open.Count == 0 && (_peerIncarnation.IsDefault || now - _lastSent >= IdleInterval))
            )
            {
                PostFlush_Locked();
            }
        }

        if (isOverdue)
        {
            _events.SendFailed(_peer, new TimeoutException("it has not acknowledged a batch in time"));
            _events.PeerUnreachable(_peer);
        }

        if (isLate)
        {
            _ = ProbeAsync(now);
        }
    }

    /// <summary>Takes the head of a batch of the peer. Runs on the endpoint's scheduler.</summary>
    /// <param name="header">The head.</param>
    /// <param name="isRefused">The batch was meant for another incarnation of this silo.</param>
    /// <param name="shortOf">The result of <see cref="RestoredCopyDetector"/> on the peer, which batches to it
    /// carry.</param>
    public void OnBatch(in ChannelHeader header, bool isRefused, long shortOf = 0)
    {
        var incarnation = new StoreIdentity(header.FromStore, header.FromOpenCounter);
        var isLost = false;
        var isReached = false;
        lock (_gate)
        {
            if (!_peerIncarnation.IsDefault && _peerIncarnation != incarnation)
            {
                Break_Locked();
                isLost = true;
            }

            SeePhase_Locked(incarnation, (SiloShutdownPhase)header.FromPhase);
            _received.Add(incarnation, header, isRefused);
            _received.ShortOf = shortOf;
            _peerLoad = header.FromLoad;
            var isFreed = !isRefused && TakeReceipt_Locked(header.Receipt);
            if (isFreed && _peerIncarnation.IsDefault)
            {
                // A handshake is lost if the peer has not opened its channels yet. Its deadline would break this one.
                _open.ForgetBefore(header.Receipt.Sequence);
                _peerIncarnation = incarnation;
                isReached = true;
            }

            if (_received.IsUrgent || (isFreed && _control.Count + _load.Count + _parts.Count > 0))
            {
                PostFlush_Locked();
            }
        }

        if (isLost)
        {
            _events.PeerUnreachable(_peer);
        }

        if (isReached)
        {
            _events.PeerReached(_peer, incarnation);
        }
    }

    /// <summary>
    /// Sends this silo's phase with a receipt. The silo may be gone by the next tick, and a peer that stops too would
    /// wait for its grains until it counts as lost.
    /// </summary>
    public void SendPhase()
    {
        lock (_gate)
        {
            if (!_peerIncarnation.IsDefault)
            {
                _received.IsUrgent = true;
                PostFlush_Locked();
            }
        }
    }

    // Killed and hanging peers both stop sending receipts. The probe detects a killed one before the deadline.
    private async Task ProbeAsync(TimeSpan since)
    {
        Exception? failure = null;
        try
        {
            await _transport.ProbeAsync(_peer).ConfigureAwait(false);
        }
        catch (Exception exception)
        {
            failure = exception;
        }

        lock (_gate)
        {
            _isProbing = false;
            if (failure is null || !_open.IsAny(batch => batch.SentAt <= since))
            {
                return;
            }

            Break_Locked();
        }

        _events.SendFailed(_peer, failure);
        _events.PeerUnreachable(_peer);
    }

    private TimeSpan DeadlineFor(in InFlightBatch batch) =>
        DeadlineFor(batch.LoadBytes) + (batch.WantsReceipt ? TimeSpan.Zero : _settings.BeatInterval);

    // A batch with one oversized frame gets more time in proportion, or it would never pass a slow link.
    private TimeSpan DeadlineFor(long bytes) => _deadline.Deadline * SizeOf(bytes);

    private double SizeOf(long bytes) => Math.Max(1, (double)bytes / _settings.MaxBatchBytes);

    private bool TryQueue_Locked(in ChannelFrame frame) =>
        frame.Class switch
        {
            // An empty append queues behind its group's waiting entries; other control frames go first.
            ChannelClass.Control => frame.FollowsEntries && _load.Waits(frame)
                ? _load.TryAdd(frame)
                : QueueControl_Locked(frame),
            ChannelClass.Load => !_peerIncarnation.IsDefault && _load.TryAdd(frame),
            ChannelClass.Part => !_peerIncarnation.IsDefault && _parts.TryAdd(frame),
        };

    private bool QueueControl_Locked(in ChannelFrame frame)
    {
        while (
            _control.Count > 0
            && (_control.Count >= _settings.MaxControlFrames || _controlBytes + frame.Size > _settings.MaxControlBytes)
        )
        {
            _controlBytes -= _control.Dequeue().Size;
            Drop_Locked(DropReason.ControlFull);
        }

        _control.Enqueue(frame);
        _controlBytes += frame.Size;
        return true;
    }

    private void PostFlush_Locked()
    {
        if (!_isFlushPosted)
        {
            _isFlushPosted = true;
            _scheduler.PostFlush(static channel => ((ChannelSender)channel!).Flush(), this);
        }
    }

    private void Flush()
    {
        lock (_gate)
        {
            _isFlushPosted = false;
        }

        while (TryTakeBatch(out var batch))
        {
            Send(batch, CollectionsMarshal.AsSpan(_frames));
        }

        if (TryTakePart(out var header, out var part))
        {
            Send(header, [part.Frame.Item]);
        }

        if (TryTakeReceipt(out var receipt))
        {
            Send(receipt, []);
        }
    }

    private bool TryTakeBatch(out ChannelHeader batch)
    {
        batch = default;
        _frames.Clear();
        lock (_gate)
        {
            var now = _clock.Now;
            var isHandshake = _peerIncarnation.IsDefault;
            if (!(isHandshake ? MaySendHandshake_Locked(now) : MayTakeBatch_Locked(now)))
            {
                return false;
            }

            var loadBytes = isHandshake ? 0 : TakeFrames_Locked(now);
            if (_frames.Count == 0)
            {
                // A heartbeat: no group has anything to send. The capacity of the last burst is given back.
                _frames.TrimExcess();
                _control.TrimExcess();
            }

            var wantsReceipt =
                isHandshake
                || _open.Count >= _settings.MaxInFlight - 1
                || loadBytes >= MeasuredBytes
                || now - _lastReceiptRequest >= MeasuringInterval;
            var sent = _open.Add(now, loadBytes, wantsReceipt, isHeartbeat: _frames.Count == 0);

            // Every heartbeat requests its receipt at once, since an idle peer does not tick soon. Not every one is
            // measured: the deadline would forget a peer's pauses within a second.
            batch = Header_Locked() with
            {
                Sequence = sent.Sequence,
                WantsReceipt = wantsReceipt || _frames.Count == 0,
            };
            _lastSent = now;
            if (wantsReceipt)
            {
                _lastReceiptRequest = now;
            }
        }

        return true;
    }

    private bool TryTakePart(out ChannelHeader header, out SentSnapshotPart part)
    {
        lock (_gate)
        {
            header = default;
            part = null!;
            while (!_peerIncarnation.IsDefault && _parts.TryTake(_clock.Now, out part))
            {
                if (!part.Frame.IsForAnotherIncarnationThan(_peerIncarnation))
                {
                    header = Header_Locked() with { Part = part.Number, WantsReceipt = true };
                    return true;
                }

                _parts.Forget();
                Drop_Locked(DropReason.OtherLife);
            }

            return false;
        }
    }

    private bool TryTakeReceipt(out ChannelHeader receipt)
    {
        lock (_gate)
        {
            var isDue = _received.IsUrgent;
            receipt = isDue ? Header_Locked() : default;
            return isDue;
        }
    }

    // Every batch carries the receipt, and so names the incarnation whose batches it is for. A handshake to a silo that
    // has not sent lately names none: it may have another one by now.
    private ChannelHeader Header_Locked()
    {
        var isNamed = !_peerIncarnation.IsDefault || _received.IsUrgent;
        var to = _received.From;
        var receipt = _received.Take();
        return _settings.Header with
        {
            ToStore = isNamed ? to.StoreId : default,
            ToOpenCounter = isNamed ? to.OpenCounter : 0,
            Session = _open.Session,
            FromPhase = (int)_settings.Phase(),
            FromLoad = _settings.Load(),
            Receipt = isNamed ? receipt : default,

            // Read after the frames were queued, so it covers every write that they acknowledge.
            FromLog = _settings.Log(),
            ToShortOf = isNamed ? _received.ShortOf : 0,
        };
    }

    // A peer that waits for a receipt gets the handshake at once: the receipt rides on it.
    private bool MaySendHandshake_Locked(TimeSpan now) =>
        _received.IsUrgent
            ? _open.Count < _settings.MaxInFlight
            : _hasAddress && _open.Count == 0 && now >= _nextHandshake;

    // The last batch in flight is reserved for control frames, so that they need not wait for the receipt of load.
    private bool MayTakeBatch_Locked(TimeSpan now)
    {
        if (_control.Count > 0)
        {
            return HasPlace_Locked(now, reserved: 0);
        }

        return _load.Count > 0 ? MayTakeLoad_Locked(now) : _open.Count == 0 && now - _lastSent >= IdleInterval;
    }

    private bool MayTakeLoad_Locked(TimeSpan now) =>
        _open.AwaitedBytes == 0 || (HasPlace_Locked(now, reserved: 1) && _load.SentBytes < _flow.Limit);

    private bool HasPlace_Locked(TimeSpan now, int reserved)
    {
        var beyond = _open.AwaitedCount + reserved - Batches_Locked(now);
        return beyond < 0 || _flow.NetworkDelay.Admits(beyond, now - _lastSent);
    }

    // A late receipt may mean a lost batch or a slower link. The other groups' heartbeats must not wait until that is
    // certain.
    private int Batches_Locked(TimeSpan now) => now - _lastSent >= LateAnswer ? _settings.MaxInFlight : _flow.Batches;

    private long TakeFrames_Locked(TimeSpan now)
    {
        var size = 0L;
        var isLoadsTurn = _load.WasPassedOver && MayTakeLoad_Locked(now);
        while (!isLoadsTurn && size < _settings.MaxBatchBytes && _control.TryDequeue(out var frame))
        {
            _controlBytes -= frame.Size;
            size += Take_Locked(frame);
        }

        var loadBytes = 0L;
        if (!MayTakeLoad_Locked(now))
        {
            return loadBytes;
        }

        // The first load frame may have any size, unless the batch has control frames. Then load gets the next batch to
        // itself, or it would starve: a busy channel always has control frames.
        for (var room = size == 0 ? long.MaxValue : Room(); _load.TryTake(room, out var frame); room = Room())
        {
            loadBytes += frame.Size;
            size += Take_Locked(frame);
        }

        _load.WasPassedOver = loadBytes == 0 && _load.Count > 0;
        return loadBytes;

        long Room() => Math.Min(_settings.MaxBatchBytes - size, _flow.BatchBytes - loadBytes);
    }

    private int Take_Locked(in ChannelFrame frame)
    {
        if (frame.IsForAnotherIncarnationThan(_peerIncarnation))
        {
            // An answer to a request of the peer's former incarnation: its present incarnation must not take it for its
            // own (docs/safety/history.md#incarnations).
            Drop_Locked(DropReason.OtherLife);
            return 0;
        }

        _frames.Add(frame.Item);
        return frame.Size;
    }

    private void Send(in ChannelHeader header, ReadOnlySpan<ChannelItem> items)
    {
        try
        {
            var bytes = BatchBytes.Of(header, items);
            _settings.Metrics.BatchSent(_peer, items.Length, bytes.Length);
            SentBytes += bytes.Length;
            _transport.Send(_peer, bytes);
        }
        catch (Exception exception)
        {
            // Whatever it was, the batch is lost; the next tick sends a handshake.
            lock (_gate)
            {
                Break_Locked();
            }

            _events.SendFailed(_peer, exception);
            _events.PeerUnreachable(_peer);
        }
    }

    private void Drop_Locked(DropReason reason, int count = 1)
    {
        _dropped += count;
        _settings.Metrics.Dropped(reason, count);
    }

    private bool TakeReceipt_Locked(in ChannelReceipt receipt)
    {
        var now = _clock.Now;
        var isFreed = false;
        while (_open.TryTake(receipt, out var batch))
        {
            isFreed = true;
            _load.Release(batch.LoadBytes);
            if (batch.WantsReceipt)
            {
                _flow.OnAnswer(batch.SentAt, now, batch.LoadBytes, batch.IsAlone);
                _deadline.OnAnswer((now - batch.SentAt) / SizeOf(batch.LoadBytes));
            }

            RecordTrip_Locked(batch, now);
        }

        if (_open.TryTakeLate(receipt, out var late))
        {
            _deadline.OnLateAnswer((now - late.SentAt) / SizeOf(late.LoadBytes));
            RecordTrip_Locked(late, now);
        }

        if (_parts.Sent is { } part && part.Number == receipt.Part)
        {
            isFreed = true;
            _parts.Forget();
        }

        return isFreed;
    }

    // A receipt that was not requested may wait for the peer's ticks.
    private void RecordTrip_Locked(in InFlightBatch batch, TimeSpan now)
    {
        var isRequested = batch.WantsReceipt || batch.IsHeartbeat;
        var allowed = isRequested ? TimeSpan.Zero : _settings.BeatInterval * _settings.ReceiptTicks;
        _slow.OnAnswer(now, (now - batch.SentAt - allowed) / SizeOf(batch.LoadBytes), _flow.NetworkDelay);
    }

    private void SeePhase_Locked(StoreIdentity incarnation, SiloShutdownPhase phase)
    {
        if (_lastIncarnation != incarnation)
        {
            _lastIncarnation = incarnation;
            _peerPhase = SiloShutdownPhase.Running;
            _slow.Clear();
        }

        // Batches overtake each other, and no silo comes back from stopping.
        if (phase > _peerPhase)
        {
            _peerPhase = phase;
        }
    }

    // A peer without an address gets no handshakes: where each start brings a new silo name, the old names add up, and
    // each would cost a handshake per tick. The address is checked with every tick, so no handshake is delayed.
    private void SeeAddress_Locked(bool hasAddress)
    {
        _hasAddress = hasAddress;
        if (!hasAddress && _peerIncarnation.IsDefault && _control.Count > 0)
        {
            Drop_Locked(DropReason.Silent, _control.Count);
            _control.Clear();
            _controlBytes = 0;
        }
    }

    private void Break_Locked()
    {
        if (!_peerIncarnation.IsDefault)
        {
            _silentSince = _clock.Now;
        }

        Drop_Locked(DropReason.LaneBroken, _control.Count + _load.Count + _parts.Count);
        _control.Clear();
        _controlBytes = 0;
        _load.Clear();
        _flow.OnBreak(_clock.Now);
        _parts.Clear();
        _open.GiveUp();
        _peerIncarnation = default;
        _nextHandshake = _clock.Now + _settings.BeatInterval;
    }

    private void ForgetOverduePart_Locked(TimeSpan now)
    {
        if (_parts.Sent is { } part && now - part.SentAt > DeadlineFor(part.Frame.Size) * 2)
        {
            Drop_Locked(DropReason.LaneBroken);
            _parts.Forget();
            PostFlush_Locked();
        }
    }
}
