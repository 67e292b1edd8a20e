using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// A state machine whose queries may keep a view open from one page to the next. Only <see cref="StoredReplicaState"/>
/// runs it, and so it always gets these rows.
/// </summary>
internal interface IPagedViewStateMachine : IStoredStateMachine
{
    /// <inheritdoc cref="IStoredStateMachine.Query"/>
    ReadOnlyMemory<byte> Query(GenerationRows rows, ReadOnlyMemory<byte> query);

    /// <inheritdoc/>
    ReadOnlyMemory<byte> IStoredStateMachine.Query(IStateReader rows, ReadOnlyMemory<byte> query) =>
        Query((GenerationRows)rows, query);
}

/// <summary>A state machine whose commands may also scan rows.</summary>
internal interface IScanningStateMachine : IStoredStateMachine
{
    /// <inheritdoc cref="IStoredStateMachine.Apply"/>
    ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command);

    /// <inheritdoc/>
    ReadOnlyMemory<byte> IStoredStateMachine.Apply(
        IStateRows rows,
        CommandPosition position,
        ReadOnlyMemory<byte> command
    ) => Apply((IScannedRows)rows, position, command);
}

/// <summary>Rows that a command can scan.</summary>
internal interface IScannedRows : IStateRows, IRowsOfGeneration
{
    /// <summary>
    /// The first rows of a range as of the commands so far, in ascending order, until one of the limits is reached. The
    /// result does not depend on how commands were batched.
    /// </summary>
    List<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int maxRows, long maxBytes);

    /// <summary>
    /// What the leader has found out about the row of the current command, which has this key. With a hint, the command
    /// need not read that row: <see cref="IKeyedStateMachine.Accepts"/> is true for it.
    /// </summary>
    RowHint HintFor(ReadOnlySpan<byte> key) => default;

    /// <summary>Says that the command's rows are <see cref="StateBatch.IsBulk">those of a restore</see>.</summary>
    void MarkBulk()
    {
        // Only a hint.
    }

    /// <summary>Stores a copy of a value. A <see cref="StateBatch.ShortBytes">short</see> one needs no array.</summary>
    void PutCopy(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Put(key, value.ToArray());

    /// <summary>Deletes a row whose size is known, which tells the store how much space it can get back.</summary>
    void Delete(ReadOnlySpan<byte> key, int valueBytes);

    /// <summary>Deletes a row that a scan has returned.</summary>
    void Delete(StateRow row) => Delete(row.Key, row.Value.Length);
}
