using System.Text;
using Orleans.Raft.Storage.Erasure;

namespace Orleans.Raft;

/// <summary>Names the grains and streams that <see cref="IRaftErasures"/> erases.</summary>
public sealed class RaftErasure
{
    // The catalog has them while the erasure runs, and goes to every silo with each of its changes.
    private const int MaxBytes = 4 << 10;

    private RaftErasure(ErasureTarget target) =>
        Target =
            target.Key.Length + target.Streams.Sum(static one => one.Namespace.Length + one.Key.Length) <= MaxBytes
                ? target
                : throw new ArgumentException($"The key and the streams of an erasure may have {MaxBytes} bytes.");

    internal ErasureTarget Target { get; }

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
        return new(Target with { Streams = [.. Target.Streams, added] });
    }
}
