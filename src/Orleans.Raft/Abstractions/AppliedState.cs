using Orleans.Raft.Core;

namespace Orleans.Raft;

/// <summary>How far the rows are applied, and under which configuration; written in one batch with the rows.</summary>
/// <param name="Position">Last entry whose effect is in the rows.</param>
/// <param name="ConfState">Configuration as of that position.</param>
internal sealed record AppliedState(EntryId Position, ConfState ConfState)
{
    /// <summary>Nothing is applied.</summary>
    public static readonly AppliedState None = new(default, ConfState.Empty);

    /// <summary>Other data that must change atomically with the rows; opaque to the store.</summary>
    public ReadOnlyMemory<byte> Extra { get; init; }

    /// <inheritdoc/>
    public bool Equals(AppliedState? other) =>
        other is not null
        && Position == other.Position
        && ConfState == other.ConfState
        && Extra.Span.SequenceEqual(other.Extra.Span);

    /// <inheritdoc/>
    public override int GetHashCode() => Position.GetHashCode();
}
