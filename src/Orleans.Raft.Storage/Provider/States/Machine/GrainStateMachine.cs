using System.Collections.Frozen;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// The grain states of one group, as rows. The first byte of a command or query is a <b>tag</b>, and this class passes
/// the message to the handler of that tag. It knows no feature: <c>StateMachineFactory</c> fills the table.
/// </summary>
/// <param name="states">The handler of plain reads and writes, which is also in the table.</param>
/// <param name="handlers">The handlers by their tags.</param>
internal sealed class GrainStateMachine(StateHandler states, Dictionary<byte, IMessageHandler> handlers) : ISlotMachine
{
    private readonly FrozenDictionary<byte, IMessageHandler> _handlers = handlers.ToFrozenDictionary();

    public StateHandler States => states;

    /// <inheritdoc/>
    public StoredGroupConstants StoredConstants => states.StoredConstants;

    /// <inheritdoc/>
    public IRowLayout Layout => states.Layout;

    /// <inheritdoc/>
    /// <remarks>
    /// Skipping what a newer release wrote would make this replica differ from those that understand it, so it stops.
    /// </remarks>
    public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        HandlerOf(command)?.Apply(rows, position, command)
        ?? throw new NotSupportedException(
            $"The command at {position} has {command.Length} bytes and format "
                + $"{(command.IsEmpty ? 0 : command.Span[0])}; this release reads formats up to "
                + $"{GrainCommand.FormatWithParts}. Upgrade this silo."
        );

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        HandlerOf(query)?.Query(rows, query) ?? states.Malformed.Encode();

    /// <inheritdoc/>
    public byte[]? RowOf(ReadOnlyMemory<byte> command) =>
        GrainCommand.KeyOf(WriteIn(command)) is { IsEmpty: false } key ? RecordRow.KeyOf(key.Span) : null;

    /// <inheritdoc/>
    public bool AffectsBackups(ReadOnlyMemory<byte> command) => HandlerOf(command)?.AffectsBackups ?? true;

    /// <inheritdoc/>
    public bool KeepsToItsRow(ReadOnlyMemory<byte> command) => HandlerOf(command)?.KeepsToItsRow ?? false;

    /// <inheritdoc/>
    public QueryScope ReachOf(ReadOnlyMemory<byte> query) => HandlerOf(query)?.ReachOf(query) ?? QueryScope.Page;

    /// <inheritdoc/>
    public byte[] RowOfQuery(ReadOnlyMemory<byte> query) => HandlerOf(query)?.RowOfQuery(query) ?? [];

    /// <inheritdoc/>
    public bool TakesHints => true;

    /// <inheritdoc/>
    /// <remarks>A command that gives up a base must read the record to know that.</remarks>
    public bool Accepts(ReadOnlyMemory<byte> command, byte[]? row)
    {
        var stored = row is null ? null : RecordRow.TryDecode(row);
        if (row is not null && stored is null)
        {
            return false;
        }

        var (_, expectation, part) = GrainCommand.ConditionOf(WriteIn(command));
        return expectation.Holds(stored) && (part?.Fits(stored) ?? stored is not { BaseBytes: > 0 });
    }

    /// <inheritdoc/>
    /// <remarks>The index keys say which entries of indexes the command must delete.</remarks>
    public byte[] ExcerptOf(byte[] row) => RecordRow.Decode(row).IndexKeys.ToArray();

    /// <inheritdoc/>
    public int HeadBytesOf(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> row) =>
        RecordRow.IsRecord(key) && RecordRow.TryDecode(row) is { } record ? row.Length - record.Payload.Length : 0;

    /// <inheritdoc/>
    public bool HasPieces(StateRow row) => RecordRow.HasBase(row);

    /// <inheritdoc/>
    public void ForgetSharedRows(IScannedRows rows)
    {
        foreach (var (from, to) in states.Layout.Definitions)
        {
            rows.Scan(from, to, int.MaxValue, long.MaxValue).ForEach(rows.Delete);
        }
    }

    private IMessageHandler? HandlerOf(ReadOnlyMemory<byte> message) =>
        message.Span is [var tag, ..] && _handlers.TryGetValue(tag, out var handler) ? handler : null;

    private ReadOnlyMemory<byte> WriteIn(ReadOnlyMemory<byte> command) =>
        HandlerOf(command)?.WriteIn(command) ?? default;
}
