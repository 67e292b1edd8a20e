using System.IO.Hashing;
using System.Text;

namespace Orleans.Raft.Storage.Releases;

/// <summary>How to tell whether a change affects a stored value that it concerns.</summary>
internal enum Evidence
{
    /// <summary>It does.</summary>
    Value,

    /// <summary>It does if the state can't be read.</summary>
    Reading,

    /// <summary>It does if the value is another one after the state was read and written again.</summary>
    Rewriting,

    /// <summary>
    /// It does if a member that refers to the value lacks it after the state was read and written again.
    /// </summary>
    Sharing,
}

/// <summary>A difference between two layouts that may make a stored value read as another.</summary>
/// <param name="Place">The member, the class or the enum value.</param>
/// <param name="Text">What happens, as the words that follow the place.</param>
/// <param name="Remedy">What keeps the values.</param>
internal sealed record Change(string Place, string Text, string Remedy)
{
    /// <summary>The name by which its loss is accepted. Another change of the same member has another.</summary>
    public string Id { get; } = $"{Place}@{XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(Text)) >> 8:x6}";

    /// <summary>Whether it concerns a stored value. That is null if the payload lacks the member.</summary>
    public Func<StoredValue?, bool> Concerns { get; init; } = static value => value is { IsNull: false };

    public Evidence Evidence { get; init; }

    /// <summary>
    /// Whether it concerns only values that the other layout can't have written, such as a larger number. It does not
    /// keep a rollback from starting, and the reads of those states fail.
    /// </summary>
    public bool IsOfNewValues { get; init; }

    /// <summary>Whether it is only likely. It then holds against earlier layouts alone.</summary>
    public bool IsGuess { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Place} {Text}";
}
