using System;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Core;

/// <summary>
/// A payload is usually a slice of the message in which it arrived, and keeps that whole message in memory.
/// </summary>
internal static class PayloadMemory
{
    /// <summary>
    /// Copies the payload if it is less than half of its array, for logs that stay in memory. Groups compact
    /// independently, so an idle group's entry would otherwise keep alive a buffer full of a busy group's entries.
    /// </summary>
    public static Entry Detach(in Entry entry) =>
        MemoryMarshal.TryGetArray(entry.Data, out var slice) && slice.Count < slice.Array!.Length / 2
            ? new Entry(entry.Term, entry.Index, entry.Type, entry.Data.ToArray())
            : entry;
}
