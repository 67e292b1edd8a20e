using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Rows;

/// <summary>A page, with what <see cref="ViewReader"/> needs to know of it.</summary>
/// <param name="Content">The decoded answer.</param>
/// <param name="Next">The key after which the next page begins.</param>
/// <param name="IsLast">Whether no page follows.</param>
/// <param name="View">The view that the answer names; empty if it has left none open.</param>
internal readonly record struct ViewPage<TPage>(
    TPage Content,
    ReadOnlyMemory<byte> Next,
    bool IsLast,
    Guid View = default
);

/// <summary>How a state machine encodes the pages of a view, for <see cref="ViewReader"/>.</summary>
internal interface IViewFormat<TPage>
{
    /// <summary>The query for the page after a key, which is empty for the first page.</summary>
    byte[] EncodeQuery(Guid view, ReadOnlyMemory<byte> after);

    /// <exception cref="RaftException">The answer is a refusal, or unreadable.</exception>
    ViewPage<TPage> DecodePage(RaftGroupId group, ReadOnlyMemory<byte> answer);
}

/// <summary>A format in which a query with an empty id opens a view, which the reader then owns.</summary>
internal interface IOwnedViewFormat<TPage> : IViewFormat<TPage>
{
    byte[] EncodeClose(Guid view);

    /// <summary>The error for a view whose replica can't give the next page.</summary>
    RaftException Lost(RaftGroupId group, ReplicaId replica, RaftException cause);
}
