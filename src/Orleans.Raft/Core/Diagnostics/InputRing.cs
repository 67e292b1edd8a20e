using System;
using System.Collections.Generic;
using System.Globalization;

namespace Orleans.Raft.Core;

/// <summary>
/// The fields of an input that a failure report needs. Copied by value, so recording allocates nothing and keeps no
/// message alive.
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
/// A broken invariant usually follows from the last few inputs. A fault can't be foreseen, so the ring records every
/// input; a process holds thousands of nodes, so the ring is small and holds only values.
/// </remarks>
internal sealed class InputRing
{
    // Two rounds of a five-replica group with heartbeats, appends and answers, and the tick before them.
    private const int Size = 32;

    // Enough for the late answers that a sleeping node still gets.
    private const int FirstSize = 4;

    // Grows on demand: most nodes sleep, and a full ring would be most of their memory.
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
    /// Drops the recorded inputs when the node goes idle. They are heartbeats and their answers, which would explain no
    /// fault.
    /// </summary>
    public void Shrink()
    {
        _ring = [];
        _start = 0;
        _kept = 0;
    }

    public IReadOnlyList<string> Describe()
    {
        // Runs only after a fault, so it need not be fast.
        var lines = new List<string>();
        for (var i = 0; i < _kept; i++)
        {
            var (now, input) = _ring[(_start + i) % _ring.Length];
            lines.Add(string.Create(CultureInfo.InvariantCulture, $"at {now.TotalMilliseconds:0.###} ms: {input}"));
        }

        return lines;
    }
}
