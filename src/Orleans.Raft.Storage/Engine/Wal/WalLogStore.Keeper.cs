namespace Orleans.Raft.Storage.Engine;

/// <summary>The keeper thread: has segments ready, indexes, reclaims, moves.</summary>
internal sealed partial class WalLogStore
{
    // How long a disk that has filled up, or has room again, may go unnoticed.
    private static readonly TimeSpan RoomInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RoomPause = TimeSpan.FromMilliseconds(100);

    private void Keep()
    {
        try
        {
            while (true)
            {
                var isAsked = _wakeKeeper.WaitOne(RoomInterval);
                if (_isStopping)
                {
                    return;
                }

                _room.Look();
                if ((!isAsked && !_room.IsShort) || !TryMaintain())
                {
                    // Nothing to do; or no room, which is looked for again.
                    continue;
                }

                while (!_isStopping && TryEmptyOldest() && TryMaintain())
                {
                    _room.Look();
                }
            }
        }
        catch (Exception e)
        {
            // A disk that fails here fails for the writer too: the whole store stops, at once and for good.
            _queue.Fault(e);
        }
    }

    /// <summary>False if there is no room for a file; nothing is lost by that, and the next round tries again.</summary>
    private bool TryMaintain()
    {
        try
        {
            _log.Segments.Maintain();
            if (!_log.Segments.IsAwaited)
            {
                _room.OnMade();
            }

            return true;
        }
        catch (NoRoomException refusal)
        {
            _room.OnRefused(refusal);
            return false;
        }
    }

    /// <summary>
    /// Writer: a segment is needed, and there is no room for one. What waits for it stays unwritten until there is; the
    /// silo's leaders hand over meanwhile, as with a disk that hangs. False once the store is being closed.
    /// </summary>
    private bool WaitForRoom(NoRoomException refusal)
    {
        _room.OnRefused(refusal);
        if (_queue.IsClosed)
        {
            return false;
        }

        Thread.Sleep(RoomPause);
        return true;
    }

    private bool TryEmptyOldest()
    {
        if (_log.Segments.FindToEmpty() is null)
        {
            return false;
        }

        // As much is moved as is written, so that the writer seldom has to do it.
        _queue.IsMoving = true;
        try
        {
            return _mover.TryEmptyOldest();
        }
        finally
        {
            _queue.IsMoving = false;
        }
    }

    /// <summary>Queues a move and waits until it is durable; false if the store stops.</summary>
    private bool Move(MoveRequest move)
    {
        var write = _queue.Rent();
        write.Move = move;
        write.RecordBytes = move.Bytes;
        var task = write.Task;
        if (!_queue.TryAdd(write))
        {
            return false;
        }

        try
        {
            task.AsTask().GetAwaiter().GetResult();
            return true;
        }
        catch (LogStoreException)
        {
            // The writer reports it to all callers.
            return false;
        }
    }

    private void StopKeeper()
    {
        _isStopping = true;
        _wakeKeeper.Set();
        _keeper.Join();
    }
}
