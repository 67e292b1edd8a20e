using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>
/// Encodes configuration changes in entries, in etcd's raftpb format. The codec is in Core, not in Wire, because a
/// leader checks proposed changes, and a candidate looks for unapplied ones.
/// </summary>
/// <remarks>
/// Every replica must decode the same change from the same bytes, or their configurations diverge for ever. So decoding
/// is strict and has no settings. A known field with the wrong wire type, an unknown operation or truncated bytes make
/// the change invalid on every replica alike, and its entry is applied without effect. Unknown varint and
/// length-delimited fields are skipped, as in protobuf: a newer etcd may write them.
/// </remarks>
[Experimental("ORLEANSRAFT001")]
public static class ConfChangeCodec
{
    private const int Varint = 0;
    private const int Bytes = 2;

    /// <summary>Encodes the general form, field by field in ascending order, as protobuf's own writers do.</summary>
    public static byte[] Encode(ConfChangeV2 change)
    {
        ArgumentNullException.ThrowIfNull(change);
        List<byte> bytes = [.. Number(1, (long)change.Transition)];
        foreach (var single in change.Changes)
        {
            // Zeros too: etcd's fields are proto2 and not nullable, so its encoder always writes them, and the bytes
            // must be the same.
            bytes.AddRange(Blob(2, [.. Number(1, (long)single.Type), .. Number(2, single.Replica.Value)]));
        }

        return [.. bytes, .. Blob(3, change.Context.Span)];
    }

    /// <summary>Encodes the single-step form.</summary>
    public static byte[] Encode(ConfChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        // Field 1 is an id that Raft ignores. Etcd's encoder writes it anyway, and writing the same bytes allows a
        // comparison with golden files.
        return
        [
            .. Number(1, 0),
            .. Number(2, (long)change.Type),
            .. Number(3, change.Replica.Value),
            .. Blob(4, change.Context.Span),
        ];
    }

    /// <summary>
    /// Reads the change that an entry of either form carries, in the general form. False when the bytes are no such
    /// change.
    /// </summary>
    public static bool TryDecode(in Entry entry, out ConfChangeV2 change)
    {
        // The entry's type decides the form, because some byte sequences are valid in both forms.
        change = new ConfChangeV2();
        return entry.Type switch
        {
            EntryType.EntryNormal => false,
            EntryType.EntryConfChange => TryDecodeSingleStep(entry.Data, ref change),
            EntryType.EntryConfChangeV2 => TryDecodeGeneral(entry.Data, ref change),
        };
    }

    private static bool TryDecodeSingleStep(ReadOnlyMemory<byte> data, ref ConfChangeV2 change)
    {
        if (
            !TryDecodeOperation(data, typeField: 2, replicaField: 3, out var single)
            || !TryFindLast(data, 4, Bytes, out var context)
        )
        {
            return false;
        }

        // The context is a part of the entry's bytes, which never change, so it need not be copied.
        change = new ConfChangeV2 { Changes = [single], Context = context.Blob };
        return true;
    }

    // As in protobuf, fields may come in any order and more than once. The last transition and the last context win;
    // operations accumulate.
    private static bool TryDecodeGeneral(ReadOnlyMemory<byte> data, ref ConfChangeV2 change)
    {
        if (
            !TryFindLast(data, 1, Varint, out var transition)
            || transition.Value > (long)ConfChangeTransition.JointExplicit
            || !TryFindLast(data, 3, Bytes, out var context)
        )
        {
            return false;
        }

        var changes = ImmutableArray.CreateBuilder<ConfChangeSingle>();
        var reader = new Reader(data);
        while (reader.TryFind(2, Bytes, out var operation))
        {
            if (!TryDecodeOperation(operation.Blob, typeField: 1, replicaField: 2, out var single))
            {
                return false;
            }

            changes.Add(single);
        }

        if (reader.IsBroken)
        {
            return false;
        }

        change = new ConfChangeV2
        {
            Transition = (ConfChangeTransition)transition.Value,
            Changes = changes.ToImmutable(),
            Context = context.Blob,
        };
        return true;
    }

    private static bool TryDecodeOperation(
        ReadOnlyMemory<byte> data,
        int typeField,
        int replicaField,
        out ConfChangeSingle single
    )
    {
        single = default;
        if (
            !TryFindLast(data, typeField, Varint, out var type)
            || !TryFindLast(data, replicaField, Varint, out var replica)
            || !IsKnown(type.Value, replica.Value)
        )
        {
            return false;
        }

        single = new ConfChangeSingle((ConfChangeType)type.Value, new ReplicaId(replica.Value));
        return true;
    }

    // False where the message is malformed. A field that is absent reads as zero, or as no bytes.
    private static bool TryFindLast(ReadOnlyMemory<byte> data, int number, int wire, out Field last)
    {
        last = default;
        var reader = new Reader(data);
        while (reader.TryFind(number, wire, out var field))
        {
            last = field;
        }

        return !reader.IsBroken;
    }

    // Replica 0 is allowed: a host uses it to reject a change that is already committed. The ids of the local threads
    // are not allowed, since they would become members and be sent entries.
    private static bool IsKnown(long type, long replica) =>
        type is >= 0 and <= (long)ConfChangeType.AddLearnerNode
        && replica >= 0
        && !new ReplicaId(replica).IsLocalThread;

    private static byte[] Number(int field, long value) => [.. VarintOf((field << 3) | Varint), .. VarintOf(value)];

    // Changes are rare and small, so an array per field is acceptable. An empty value is not written.
    private static byte[] Blob(int field, ReadOnlySpan<byte> data) =>
        data.IsEmpty ? [] : [.. VarintOf((field << 3) | Bytes), .. VarintOf(data.Length), .. data];

    private static IEnumerable<byte> VarintOf(long value)
    {
        var rest = (ulong)value;
        for (; rest >= 0x80; rest >>= 7)
        {
            yield return (byte)((rest & 0x7f) | 0x80);
        }

        yield return (byte)rest;
    }

    private readonly record struct Field(int Number, int Wire, long Value, ReadOnlyMemory<byte> Blob);

    /// <summary>
    /// Reads the subset of protobuf that the three messages use: varints and length-delimited fields. Fixed-width
    /// fields and groups count as malformed, since code to skip them would never be exercised.
    /// </summary>
    private ref struct Reader(ReadOnlyMemory<byte> data)
    {
        private ReadOnlyMemory<byte> _rest = data;

        public bool IsBroken { get; private set; }

        /// <summary>Moves to the next field that has this number; false at the end, and at malformed bytes.</summary>
        public bool TryFind(int number, int wire, out Field field)
        {
            while (TryNext(out field))
            {
                if (field.Number == number)
                {
                    // A known field with another wire type is malformed: skipping it would yield a change of replica 0.
                    IsBroken = field.Wire != wire;
                    return !IsBroken;
                }
            }

            return false;
        }

        private bool TryNext(out Field field)
        {
            field = default;
            if (_rest.IsEmpty || IsBroken)
            {
                return false;
            }

            // A tag has 32 bits, as in every protobuf parser; allowing more would accept input that other parsers
            // reject.
            if (
                !TryVarint(out var tag)
                || tag > uint.MaxValue
                || tag >> 3 == 0
                || !TryField((int)(tag >> 3), (int)(tag & 7), out field)
            )
            {
                IsBroken = true;
                return false;
            }

            return true;
        }

        // Reads the value after a tag. A fixed-width field or a group is an error: the reader does not determine its
        // length, so it could not find the next field.
        private bool TryField(int number, int wire, out Field field)
        {
            field = default;
            if (!TryVarint(out var value) || (wire != Varint && wire != Bytes))
            {
                return false;
            }

            if (wire == Varint)
            {
                if (value > long.MaxValue)
                {
                    // Etcd's numbers are unsigned and Core's are signed; no valid term, index or replica id is this
                    // large.
                    return false;
                }

                field = new Field(number, wire, (long)value, default);
                return true;
            }

            // The length comes from the sender and may be any number, so it is checked before use.
            if (value > (ulong)_rest.Length)
            {
                return false;
            }

            field = new Field(number, wire, 0, _rest[..(int)value]);
            _rest = _rest[(int)value..];
            return true;
        }

        private bool TryVarint(out ulong value)
        {
            value = 0;
            var span = _rest.Span;
            for (var i = 0; i < Math.Min(10, span.Length); i++)
            {
                value |= (ulong)(span[i] & 0x7f) << (7 * i);
                if (span[i] < 0x80)
                {
                    // Ten bytes hold 70 bits, so the tenth byte may use only its lowest bit. The shift would drop
                    // higher bits and yield a wrong number.
                    _rest = _rest[(i + 1)..];
                    return i < 9 || span[i] == 1;
                }
            }

            return false;
        }
    }
}
