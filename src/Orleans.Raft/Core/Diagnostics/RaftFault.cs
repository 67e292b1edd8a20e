using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Text;

namespace Orleans.Raft.Core;

/// <summary>
/// Why a replica stopped for good, with its state and last inputs. The host keeps and reports the fault, and never
/// retries.
/// </summary>
/// <param name="Message">The broken invariant or the failed read, in words.</param>
/// <param name="State">The node's state when it happened, as <see cref="RaftNode.Describe"/> prints it.</param>
/// <param name="LastInputs">The last inputs, oldest first; the last one is the one that broke it.</param>
[Experimental("ORLEANSRAFT001")]
public sealed record RaftFault(string Message, string State, IReadOnlyList<string> LastInputs)
{
    /// <inheritdoc/>
    public override string ToString() =>
        string.Join("\n  ", (string[])[$"{Message}\n{State}\nlast inputs, oldest first:", .. LastInputs]);
}
