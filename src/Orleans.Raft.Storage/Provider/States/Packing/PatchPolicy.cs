namespace Orleans.Raft.Storage.States;

/// <summary>A write as it is sent, and what to remember if it succeeds.</summary>
internal readonly record struct PackedWrite(GrainCommand Command, PatchHistory? History = null);

/// <summary>Decides how a large state is written (docs/safety/states.md#patches).</summary>
/// <remarks>
/// <para>
/// A grain writes its whole state to change a small part. So the group keeps an earlier version, the <b>base</b>, in a
/// row of its own, and a write sends only a <b>patch</b> from there to the new version. Each patch replaces the
/// previous one, so there is no chain. Replicas never apply a patch: they return both pieces, and the reader does.
/// </para>
/// <para>
/// Patches grow as the state moves away from its base. When they have together cost as much as the base, the writer
/// sends a new one, which keeps the mean size of steadily growing patches near its minimum. If not even the first patch
/// is worth sending, the state changes wholly, and is only compressed for a number of writes that grows each time.
/// </para>
/// </remarks>
internal static class PatchPolicy
{
    private const int MostFailures = 3;

    // Messages have only so much room beside the largest state, and must hold a base together with its patch.
    private const int MostExcess = 32 << 10;

    /// <summary>The size from which a state gets a base.</summary>
    public static int LeastBytes => Platform.Current.Limit(16 << 10);

    /// <summary>Packs a plain write, given what is known of the record that it replaces.</summary>
    public static PackedWrite Pack(in GrainCommand plain, PatchHistory? history)
    {
        if (history is { Pause: > 0 })
        {
            return new(Envelope.Compress(plain), history with { Pause = history.Pause - 1 });
        }

        if (history is not { Base: { } known })
        {
            return WithNewBase(plain, history?.Failures ?? 0);
        }

        var length = plain.Payload.Length;
        var most = Math.Min(known.StoredBytes / 2, known.StoredBytes - history.Spent);
        if (
            length >= known.Plain.Length / 2
            && Envelope.TryPatch(known.Plain, history.Spent, plain) is { } patch
            && patch.Length <= most
            && known.StoredBytes + patch.Length <= length + MostExcess
        )
        {
            var command = Envelope.Wrap(plain, patch);
            return new(
                command with
                {
                    Base = known.PartFor(command.Payload.Span),
                },
                new(known, history.Spent + patch.Length)
            );
        }

        var failures = Math.Min(history.Failures + 1, MostFailures);
        return history.Spent > 0
            ? WithNewBase(plain, failures: 0)
            : new(Envelope.Compress(plain), new(null, Failures: failures, Pause: 1 << (2 * failures)));
    }

    private static PackedWrite WithNewBase(in GrainCommand plain, int failures)
    {
        var block = PackedBlock.TryCompress(plain.Payload.Span) ?? PackedBlock.Store(plain.Payload.Span);
        var command = Envelope.Wrap(plain, block);

        // Later patches start from what readers will get, and not from an array that the serializer may use again.
        var copy = Envelope.TryOpen(command.Payload)?.Base ?? throw Envelope.Unverified();
        var known = new KnownPatchBase(Platform.Current.NewNumber() | 1, command.Payload, copy);
        var part = new PatchBasePart(IsNew: true, known.Id, block.Length, command.Checksum);
        return new(command with { Base = part }, new(known, Failures: failures));
    }
}
