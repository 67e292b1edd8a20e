using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>
/// Work that a node has for its host. A view: valid until the next call of <see cref="RaftNode.Ready"/>.
/// </summary>
[Experimental("ORLEANSRAFT001")]
public sealed class Ready
{
    private readonly List<Entry> _entries = [];
    private readonly List<Entry> _committed = [];
    private readonly List<ReadState> _readStates = [];
    private List<Message> _messages = [];

    internal Ready()
    {
        EntryList = _entries;
        CommittedList = _committed;
    }

    /// <summary>Set when leader or role changed.</summary>
    public SoftState? SoftState { get; internal set; }

    /// <summary>Set when term, vote or commit changed; to be stored with <see cref="Entries"/>.</summary>
    public HardState? HardState { get; internal set; }

    /// <summary>Answers to reads.</summary>
    public IReadOnlyList<ReadState> ReadStates => _readStates;

    /// <summary>Entries to store.</summary>
    public IReadOnlyList<Entry> Entries => EntryList;

    /// <summary>Snapshot to store.</summary>
    public Snapshot? Snapshot { get; internal set; }

    /// <summary>Entries to apply.</summary>
    public IReadOnlyList<Entry> CommittedEntries => CommittedList;

    /// <summary>Messages to send. In asynchronous mode those to the local threads carry the work above.</summary>
    public IReadOnlyList<Message> Messages => _messages;

    /// <summary>
    /// True when entries, term or vote changed, so that the write needs an fsync before answers leave.
    /// </summary>
    public bool MustSync { get; internal set; }

    /// <summary>True when there is nothing to do.</summary>
    public bool IsEmpty =>
        SoftState is null
        && HardState is null
        && Snapshot is null
        && ReadStates.Count == 0
        && Entries.Count == 0
        && CommittedEntries.Count == 0
        && Messages.Count == 0;

    internal List<Entry> EntryList { get; private set; }

    internal List<Entry> CommittedList { get; private set; }

    internal List<Message> MessageList => _messages;

    // Also empties the lists, so the host must take their items before it asks for the next Ready.
    internal void Clear()
    {
        SoftState = null;
        HardState = null;
        Snapshot = null;
        MustSync = false;
        _entries.Clear();
        _committed.Clear();
        _readStates.Clear();
        _messages.Clear();
        EntryList = _entries;
        CommittedList = _committed;
    }

    /// <summary>
    /// Swaps lists to avoid a copy: takes the node's filled list, and returns this Ready's empty list for reuse.
    /// </summary>
    internal List<Message> SwapMessages(List<Message> filled)
    {
        var emptied = _messages;
        _messages = filled;
        return emptied;
    }

    internal void TakeReadStates(List<ReadState> readStates)
    {
        _readStates.AddRange(readStates);
        readStates.Clear();
    }

    // Asynchronous mode: the Ready shares the message's list, to avoid a second copy. The list is valid until the
    // message is recycled.
    internal void UseEntries(List<Entry> entries) => EntryList = entries;

    internal void UseCommitted(List<Entry> entries) => CommittedList = entries;
}
