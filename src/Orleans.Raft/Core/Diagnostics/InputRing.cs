using System;
using System.Collections.Generic;
using System.Globalization;

namespace Orleans.Raft.Core;

/// <summary>
/// The fields of an input that a failure report needs. Values, so that keeping them costs no allocation and no message
/// is held on to.
/// </summary>
internal readonly record struct Input(
    string? Verb,
    MessageType Type,
    ReplicaId From,
    long Term,
    EntryId Log,
    long Commit,
    bool Reject,
    long Number,
    int EntryCount
)
{
    public static Input Of(string verb, long number = 0) =>
        new(verb, default, default, 0, default, 0, false, number, 0);

    public static Input Of(Message message) =>
        new(
            null,
            message.Type,
            message.From,
            message.Term,
            new EntryId(message.LogTerm, message.Index),
            message.Commit,
            message.Reject,
            message.Reject ? message.RejectHint : message.Context,
            message.Entries.Count
        );

    public override string ToString() =>
        Verb is not null
            ? string.Create(CultureInfo.InvariantCulture, $"{Verb} {Number}")
            : string.Create(
                CultureInfo.InvariantCulture,
                $"{Type} from {From} Term:{Term} Log:{Log} Commit:{Commit} Reject:{Reject} Context/Hint:{Number} "
                    + $"Entries:{EntryCount}"
            );
}

/// <summary>The last inputs of a node: evidence when it faults.</summary>
/// <remarks>
/// A broken invariant mostly follows from a few inputs: the message that broke it, and those before it that changed the
/// state. A process holds thousands of nodes, so the ring is small, holds values only, and is written always: a fault
/// can't be foreseen.
/// </remarks>
internal sealed class InputRing
{
    // Two rounds of a five-replica group with heartbeats, appends and answers, and the tick before them.
    private const int Size = 32;

    // Enough for the late answers that a sleeping node still gets.
    private const int FirstSize = 4;

    // Grows to its size when it is used: most nodes sleep, and the ring would be the largest part of them.
    private (TimeSpan Now, Input Input)[] _ring = [];
    private int _start;
    private int _kept;

    public void Add(in Input input, TimeSpan now)
    {
        if (_kept == _ring.Length && _kept < Size)
        {
            // The ring has not wrapped yet: it does so only at its full size.
            Array.Resize(ref _ring, _kept == 0 ? FirstSize : Size);
        }

        if (_kept < _ring.Length)
        {
            _kept++;
        }
        else
        {
            _start = (_start + 1) % _ring.Length;
        }

        Invariant.Holds(_kept > 0 && _kept <= Size, $"{_kept} inputs are kept in a ring of {_ring.Length}");
        ref var slot = ref _ring[(_start + _kept - 1) % _ring.Length];
        slot.Now = now;
        slot.Input = input;
    }

    /// <summary>
    /// The node will have no input for a while. Its last ones were heartbeats and their answers, since it is idle: they
    /// explain nothing, and are dropped.
    /// </summary>
    public void Shrink() => (_ring, _start, _kept) = ([], 0, 0);

    public IReadOnlyList<string> Describe()
    {
        // Only when something broke, so here nothing needs to be cheap.
        var lines = new List<string>();
        for (var i = 0; i < _kept; i++)
        {
            var (now, input) = _ring[(_start + i) % _ring.Length];
            lines.Add(string.Create(CultureInfo.InvariantCulture, $"at {now.TotalMilliseconds:0.###} ms: {input}"));
        }

        return lines;
    }
}
