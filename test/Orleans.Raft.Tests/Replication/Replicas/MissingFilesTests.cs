using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Which appends a follower without files takes (docs/safety/damage.md#missing-files).</summary>
public sealed class MissingFilesTests
{
    private const long Timeout = 100;

    private static readonly byte[] Write = CommandCodec.Encode([new Command(1, 1, 1, new byte[] { 7 })]);

    private readonly MissingFiles _missing = new("gone");

    [Fact]
    public void It_takes_no_command_that_its_answer_would_commit_for_a_waiting_caller()
    {
        Assert.False(Admits(tick: 0, Append(commit: 4, Entry(2, 5, Write))));
        Assert.False(Admits(tick: 0, Append(commit: 5, Entry(2, 5, Write), Entry(2, 6, Write))));
        Assert.True(Admits(tick: 0, Append(commit: 5, Entry(2, 5, Write))));
    }

    [Fact]
    public void It_takes_what_an_election_and_a_backup_need()
    {
        Assert.True(Admits(tick: 0, Append(commit: 4, Entry(1, 5, Write), Entry(2, 6, []))));
        Assert.True(Admits(tick: 0, Append(commit: 4, Entry(2, 5, CommandCodec.EncodeBarrierEntry(Guid.NewGuid())))));
    }

    [Fact]
    public void It_takes_a_command_whose_caller_has_timed_out_and_no_later_one()
    {
        var (first, second) = (Entry(2, 5, Write), Entry(2, 6, Write));
        Assert.False(Admits(tick: 10, Append(commit: 4, first)));
        Assert.False(Admits(tick: 10 + Timeout, Append(commit: 4, first, second)));
        Assert.True(Admits(tick: 11 + Timeout, Append(commit: 4, first)));
        Assert.False(Admits(tick: 11 + Timeout, Append(commit: 4, first, second)));
        Assert.True(Admits(tick: 12 + (2 * Timeout), Append(commit: 4, first, second)));
    }

    private static Entry Entry(long term, long index, byte[] data) => new(term, index, EntryType.EntryNormal, data);

    private static Message Append(long commit, params Entry[] entries) =>
        Message.Append(new ReplicaId(1), new ReplicaId(2), term: 2, new EntryId(1, 4), commit, entries);

    private bool Admits(long tick, Message append) => _missing.Admits(append, tick, Timeout);
}
