using System.Buffers.Binary;
using CsCheck;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.EditedText;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>The bytes of packed states, and the writer's choice among the forms.</summary>
public sealed class EnvelopeTests
{
    [Fact]
    public void A_delta_rebuilds_any_target_from_pieces_of_its_source_and_new_bytes() =>
        Gen.Int.Sample(
            static seed =>
            {
                var random = new Random(seed);
                byte[] letters = [.. Enumerable.Range(0, 1 << random.Next(9)).Select(static one => (byte)one)];
                var (source, pieces) = (random.GetItems(letters, random.Next(1 << random.Next(13))), new List<byte>());
                while (random.Next(6) > 0)
                {
                    pieces.AddRange(source.Skip(random.Next(2) * random.Next(source.Length)).Take(random.Next(900)));
                    pieces.AddRange(random.GetItems(letters, random.Next(2) * random.Next(50)));
                }

                var (target, built) = (pieces.ToArray(), new byte[pieces.Count]);
                Assert.True(Delta.TryApply(source, Delta.TryCreate(source, target, target.Length + 12), built));
                Assert.True(target.AsSpan().SequenceEqual(built));
            },
            iter: 2000,
            threads: 1
        );

    [Fact]
    public void A_changed_envelope_gives_its_state_or_nothing()
    {
        var text = new EditedText(20_000);
        var (whole, before) = (Envelope.Compress(WriteOf(text.Bytes)).Payload.ToArray(), text.Bytes);
        var samples = new List<(byte[] Payload, byte[] State)> { (whole, before) };
        for (var edits = 0; edits < 24; edits++)
        {
            var write = WriteOf(text.Edit().Bytes);
            var first = edits % 2 == 0 ? PackedBlock.FirstOf(whole) : PackedBlock.Store(before);
            samples.Add(
                (
                    Envelope.Wrap(write, [.. first, .. Envelope.TryPatch(before, 0, write)!]).Payload.ToArray(),
                    text.Bytes
                )
            );
        }

        Assert.All(samples, static one => Assert.Equal(one.State, Envelope.TryOpen(one.Payload)?.Bytes.ToArray()));
        Gen.Int.Sample(
            seed =>
            {
                var random = new Random(seed);
                var (payload, state) = samples[random.Next(samples.Count)];
                var distance = random.Next(Math.Min(payload.Length, 1 << random.Next(16)));
                var at = random.Next(2) == 0 ? distance : payload.Length - 1 - distance;
                var noise = new byte[random.Next(5)];
                random.NextBytes(noise);
                var removed = random.Next(4) == 0 ? random.Next(100) : noise.Length;
                byte[] changed =
                [
                    .. payload.AsSpan(0, at),
                    .. noise,
                    .. payload.AsSpan(Math.Min(payload.Length, at + removed)),
                ];
                Assert.True(Envelope.TryOpen(changed) is not { } opened || opened.Bytes.Span.SequenceEqual(state));
            },
            iter: 4000,
            threads: 1
        );
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(PackedBlock.MaxBytes + 1)]
    [InlineData(int.MaxValue)]
    public void A_length_beyond_the_limit_is_refused_before_memory_is_taken(int length)
    {
        var write = WriteOf(new EditedText(20_000).Bytes);
        var patch = Envelope.TryPatch(write.Payload.ToArray(), 0, write)!;
        var patched = Envelope.Wrap(write, [.. PackedBlock.Store(write.Payload.Span), .. patch]).Payload.ToArray();
        BinaryPrimitives.WriteInt32LittleEndian(patched.AsSpan(^13..), length);

        // A block whose frame claims the same length, and has no content.
        var claimed = BitConverter.GetBytes(length);
        var framed = Envelope.Wrap(
            write,
            [.. claimed, 13, 0, 0, 0, 0x28, 0xB5, 0x2F, 0xFD, 0x80, 0, .. claimed, 1, 0, 0]
        );

        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Null(Envelope.TryOpen(patched));
        Assert.Null(Envelope.TryOpen(framed.Payload));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
    }

    [Fact]
    public void An_envelope_of_the_first_format_stays_readable()
    {
        const string Base = "28000000" + "0A000000" + "28B52FFD2028" + "43010061";
        const string Patch = "1A000000" + "0E0000000E000000" + "02000000" + "6263" + "25000000" + "03000000";
        var checksum = Convert.ToHexString(BitConverter.GetBytes(GrainCommand.ChecksumOf("bcaaa"u8)));
        var state = Envelope.TryOpen(Convert.FromHexString($"{Base}{Patch}0200000005000000{checksum}01"))!.Value;
        Assert.Equal("bcaaa"u8.ToArray(), state.Bytes.ToArray());
        Assert.Equal((2u, 26), (state.Serializer.Value, state.Spent));
    }

    [Fact]
    public void No_form_is_sent_that_does_not_give_the_serialized_state_back()
    {
        var bytes = new EditedText(20_000).Bytes;
        var (write, history) = (WriteOf(bytes), PatchPolicy.Pack(WriteOf(bytes), null).History);
        bytes[5000]++;
        Assert.Throws<RaftException>(() => Envelope.Compress(write));
        Assert.Throws<RaftException>(() => PatchPolicy.Pack(write, null));
        Assert.Throws<RaftException>(() => PatchPolicy.Pack(write, history));
    }

    [Theory]
    [InlineData(64 << 10, 200, 2500)]
    [InlineData(4 << 20, 4, 500)]
    public void The_edit_of_a_line_costs_few_bytes_on_average(int size, int edits, int most)
    {
        var (text, sent) = (new EditedText(size), 0);
        var write = PatchPolicy.Pack(WriteOf(text.Bytes), null);
        for (var edit = 0; edit < edits; edit++)
        {
            write = PatchPolicy.Pack(WriteOf(text.Edit().Bytes), write.History);
            sent += write.Command.Payload.Length;
        }

        Assert.InRange(sent / edits, 1, most);
    }

    [Fact]
    public void A_state_that_changes_wholly_rarely_gets_a_base_until_it_changes_little_again()
    {
        var (random, bytes, write) = (new Random(1), new byte[20_000], default(PackedWrite));
        Assert.InRange(CountPacked(changed: bytes.Length), 1, 6);
        Assert.InRange(CountPacked(changed: 10), 130, 200);

        int CountPacked(int changed) =>
            Enumerable
                .Range(0, 200)
                .Count(_ =>
                {
                    random.NextBytes(bytes.AsSpan(0, changed));
                    write = PatchPolicy.Pack(WriteOf(bytes), write.History);
                    return write.Command.Operation.Serializer.IsPacked;
                });
    }

    [Fact]
    public void A_base_and_its_patch_are_never_much_larger_than_their_state()
    {
        var (random, bytes) = (new Random(1), new byte[400_000]);
        random.NextBytes(bytes);
        var history = PatchPolicy.Pack(WriteOf(bytes), null).History;
        random.NextBytes(bytes.AsSpan(0, 50_000));
        Assert.False(PatchPolicy.Pack(WriteOf(bytes), history).Command.Base is { IsNew: false });
    }

    [Fact]
    public void The_cache_of_the_smallest_container_keeps_the_latest_bases_within_its_share()
    {
        var cache = BaseCache.ForMemory(384 << 20);
        var history = PatchPolicy.Pack(WriteOf(new byte[100_000]), null).History;
        for (var key = 1; key < 1000; key++)
        {
            cache.Set(KeyOf(0), cache.Find(KeyOf(0)) ?? (key == 1 ? history : null));
            cache.Set(KeyOf(key), history);
        }

        Assert.InRange(cache.Bytes, 11 << 20, 12 << 20);
        Assert.Equal((history, null), (cache.Find(KeyOf(0)), cache.Find(KeyOf(1))));

        static (string, GrainId, string) KeyOf(int key) => ("raft", IndexSilo.GrainOf(key), "s");
    }
}
