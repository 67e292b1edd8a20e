namespace Orleans.Raft.Wire;

/// <summary>
/// Which batches of a channel have arrived. Every batch that goes the other way repeats it, so a lost receipt is made
/// good by the next one.
/// </summary>
/// <param name="Session">Session of the batches; 0 where none has arrived.</param>
/// <param name="Sequence">Highest number that has arrived.</param>
/// <param name="Missing">Which of the <see cref="Reach"/> numbers before it have not: the lowest bit stands for the
/// number right before.</param>
/// <param name="Part">Number of the last part of a snapshot that has arrived.</param>
internal readonly record struct ChannelReceipt(long Session, long Sequence, long Missing, long Part)
{
    /// <summary>
    /// How many numbers before the highest one a receipt covers. A channel has far fewer on their way.
    /// </summary>
    public const int Reach = 32;

    /// <summary>True if the batch of this number has arrived.</summary>
    public bool Covers(long sequence)
    {
        var distance = Sequence - sequence;
        return distance == 0 || (distance is > 0 and <= Reach && ((Missing >> (int)(distance - 1)) & 1) == 0);
    }

    /// <summary>The receipt after one more batch.</summary>
    /// <param name="session">Its session; batches of earlier ones are dropped.</param>
    /// <param name="sequence">Its number; 0 for one without.</param>
    /// <param name="part">Number of the part in it; 0 without one.</param>
    public ChannelReceipt With(long session, long sequence, long part)
    {
        var receipt = session == Session ? this : new ChannelReceipt(session, 0, 0, Part);
        if (part > 0)
        {
            receipt = receipt with { Part = part };
        }

        var distance = sequence - receipt.Sequence;
        if (distance > 0)
        {
            var skipped =
                distance > Reach ? -1L : (receipt.Missing << (int)distance) | ((1L << (int)(distance - 1)) - 1);
            return receipt with { Sequence = sequence, Missing = skipped & uint.MaxValue };
        }

        return sequence > 0 && distance is < 0 and >= -Reach
            ? receipt with
            {
                Missing = receipt.Missing & ~(1L << (int)(-distance - 1)),
            }
            : receipt;
    }
}
