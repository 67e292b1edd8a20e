using System.Text;
using Orleans.Raft.Storage.Erasure;

namespace Orleans.Raft;

/// <summary>Names the grains and streams that <see cref="IRaftErasures"/> erases.</summary>
public sealed class RaftErasure
{
    // The catalog has them while the erasure runs, and goes to every silo with each of its changes.
    private const int MaxBytes = 4 << 10;

    private const int MaxNoteLength = 200;

    private RaftErasure(ErasureTarget target, string? note = null)
    {
        var streamBytes = target.Streams.Sum(static one => one.Namespace.Length + one.Key.Length);
        var typeBytes = target.Types?.Names.Sum(Encoding.UTF8.GetByteCount) ?? 0;
        if (target.Key.Length + streamBytes + typeBytes > MaxBytes)
        {
            throw new ArgumentException($"The key, the types and the streams of an erasure may have {MaxBytes} bytes.");
        }

        Target = target;
        Note = note;
    }

    internal ErasureTarget Target { get; }

    internal string? Note { get; }

    /// <summary>One grain.</summary>
    /// <exception cref="ArgumentException">The id is the default value, or its key exceeds 4 KiB.</exception>
    public static RaftErasure OfGrain(GrainId grain) =>
        grain.Type.IsDefault
            ? throw new ArgumentException("The grain's id has no type.", nameof(grain))
            : new(new(grain.Type.AsSpan().ToArray(), grain.Key.AsSpan().ToArray(), []));

    /// <summary>
    /// The grains of all types whose keys begin with a text, as <see cref="GrainId.Key"/> has them. End the text with
    /// your separator, because <c>tenant-7</c> also matches <c>tenant-70</c>.
    /// </summary>
    /// <exception cref="ArgumentException">The text is empty, or exceeds 4 KiB.</exception>
    public static RaftErasure OfKeyPrefix(string keyPrefix)
    {
        ArgumentException.ThrowIfNullOrEmpty(keyPrefix);
        return new(new(Type: null, Encoding.UTF8.GetBytes(keyPrefix), []));
    }

    /// <summary>The same erasure, which also erases all events and dead letters of a stream.</summary>
    /// <param name="provider">The name of a Raft stream provider.</param>
    /// <param name="stream">The stream.</param>
    /// <exception cref="ArgumentException">The key and the ids of all streams exceed 4 KiB.</exception>
    public RaftErasure WithStream(string provider, StreamId stream)
    {
        ArgumentException.ThrowIfNullOrEmpty(provider);
        var added = new ErasedStream(provider, stream.Namespace.ToArray(), stream.Key.ToArray());
        return new(Target with { Streams = [.. Target.Streams, added] }, Note);
    }

    /// <summary>The same erasure by prefix, limited to some grain types.</summary>
    /// <exception cref="ArgumentException">There are no types, the erasure has some already, or it is of one
    /// grain.</exception>
    public RaftErasure OnlyTypes(params IEnumerable<GrainType> types) => WithTypes(types, areKept: false);

    /// <summary>The same erasure by prefix, which keeps the grains of some types, such as invoices.</summary>
    /// <inheritdoc cref="OnlyTypes" path="/exception"/>
    public RaftErasure KeepingTypes(params IEnumerable<GrainType> types) => WithTypes(types, areKept: true);

    /// <summary>
    /// The same erasure with a text for its receipt, such as the number of a ticket. The text is kept for ever, so it
    /// must not identify a person.
    /// </summary>
    /// <exception cref="ArgumentException">It is empty, or has more than 200 characters.</exception>
    public RaftErasure WithNote(string note)
    {
        ArgumentException.ThrowIfNullOrEmpty(note);
        return note.Length <= MaxNoteLength
            ? new(Target, note)
            : throw new ArgumentException($"The note of an erasure may have {MaxNoteLength} characters.", nameof(note));
    }

    private RaftErasure WithTypes(IEnumerable<GrainType> types, bool areKept)
    {
        ArgumentNullException.ThrowIfNull(types);
        if (Target.Type is not null || Target.Types is not null)
        {
            throw new ArgumentException(
                "Only an erasure by prefix takes grain types: either those to erase, or those to keep."
            );
        }

        var names = types.Select(static type => $"{type}").Distinct().Order(StringComparer.Ordinal).ToArray();
        if (names.Length == 0 || names.Contains(""))
        {
            throw new ArgumentException("Give at least one grain type, and none that is empty.", nameof(types));
        }

        return new(Target with { Types = new(names, areKept) }, Note);
    }
}
