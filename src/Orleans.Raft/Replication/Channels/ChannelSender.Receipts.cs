using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>
/// Handles the receipts in the peer's batches, and the loss and return of contact to the peer.
/// </content>
internal sealed partial class ChannelSender
{
    /// <summary>Takes the head of a batch of the peer. Runs on the endpoint's scheduler.</summary>
    /// <param name="header">The head.</param>
    /// <param name="isRefused">The batch was meant for another incarnation of this silo.</param>
    public void OnBatch(in ChannelHeader header, bool isRefused)
    {
        var incarnation = new StoreIdentity(header.FromStore, header.FromOpenCounter);
        var (isLost, isReached) = (false, false);
        lock (_gate)
        {
            if (!_peerIncarnation.IsDefault && _peerIncarnation != incarnation)
            {
                Break_NeedsGate();
                isLost = true;
            }

            SeePhase_NeedsGate(incarnation, (SiloPhase)header.FromPhase);
            _received.Add(incarnation, header, isRefused);
            var isFreed = !isRefused && TakeReceipt_NeedsGate(header.Receipt);
            if (isFreed && _peerIncarnation.IsDefault)
            {
                _peerIncarnation = incarnation;
                isReached = true;
            }

            if (_received.IsUrgent || (isFreed && _control.Count + _load.Count + _parts.Count > 0))
            {
                PostFlush_NeedsGate();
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
                PostFlush_NeedsGate();
            }
        }
    }

    private bool TakeReceipt_NeedsGate(in ChannelReceipt receipt)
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
        }

        if (_open.TryTakeLate(receipt, out var late))
        {
            _deadline.OnLateAnswer((now - late.SentAt) / SizeOf(late.LoadBytes));
        }

        if (_parts.Sent is { } part && part.Number == receipt.Part)
        {
            isFreed = true;
            _parts.Forget();
        }

        return isFreed;
    }

    private void SeePhase_NeedsGate(StoreIdentity incarnation, SiloPhase phase)
    {
        if (_lastIncarnation != incarnation)
        {
            _lastIncarnation = incarnation;
            _peerPhase = SiloPhase.Running;
        }

        // Batches overtake each other, and no silo comes back from stopping.
        if (phase > _peerPhase)
        {
            _peerPhase = phase;
        }
    }

    // Names that are gone for good add up: where silos get a new one with every start there are many after a while, and
    // each would get a handshake in vain with every tick. Looked at anew with every tick, so a peer that has an address
    // gets its handshake no later than it would have.
    private void SeeAddress_NeedsGate(bool hasAddress)
    {
        _hasAddress = hasAddress;
        if (!hasAddress && _peerIncarnation.IsDefault && _control.Count > 0)
        {
            Drop_NeedsGate(DropReason.Silent, _control.Count);
            _control.Clear();
            _controlBytes = 0;
        }
    }

    private void Break_NeedsGate()
    {
        if (!_peerIncarnation.IsDefault)
        {
            _silentSince = _clock.Now;
        }

        Drop_NeedsGate(DropReason.LaneBroken, _control.Count + _load.Count + _parts.Count);
        _control.Clear();
        _controlBytes = 0;
        _load.Clear();
        _flow.OnBreak(_clock.Now);
        _parts.Clear();
        _open.GiveUp();
        _peerIncarnation = default;
        _nextHandshake = _clock.Now + _settings.BeatInterval;
    }

    private void ForgetOverduePart_NeedsGate(TimeSpan now)
    {
        if (_parts.Sent is { } part && now - part.SentAt > DeadlineFor(part.Frame.Size) * 2)
        {
            Drop_NeedsGate(DropReason.LaneBroken);
            _parts.Forget();
            PostFlush_NeedsGate();
        }
    }
}
