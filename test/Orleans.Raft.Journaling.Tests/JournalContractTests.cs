using System.Buffers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Journaling;
using Orleans.Storage;
using Xunit;
using static Orleans.Raft.Journaling.Tests.JournalSilo;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>What <see cref="IJournalStorage"/> and its catalog promise.</summary>
[Trait("Verdict", "Safety")]
public sealed class JournalContractTests(JournalSilo silo) : IClassFixture<JournalSilo>
{
    private static readonly CancellationToken None = CancellationToken.None;

    private readonly string _id = $"test/{Guid.NewGuid():N}";

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Appends_and_replacements_are_read_back_with_their_format()
    {
        var journal = silo.Open(_id);
        Assert.Equal(("", null), ((await ReadAsync(journal)).Text, await journal.GetMetadataAsync()));
        await journal.AppendAsync(Bytes("a"), None);
        await journal.AppendAsync(Bytes(""), None);
        await journal.AppendAsync(Bytes("b"), None);
        var read = await ReadAsync(silo.Open(_id));
        Assert.Equal(("ab", "json"), (read.Text, read.Metadata!.FormatKey));

        await journal.ReplaceAsync(Bytes("c"), None);
        await journal.AppendAsync(Bytes("d"), None);
        Assert.Equal(("cd", 2), (await silo.TextOfAsync(_id), await silo.CountPartsAsync(_id)));
        await journal.ReplaceAsync(Bytes(""), None);
        Assert.Equal("", await silo.TextOfAsync(_id));

        await journal.DeleteAsync(None);
        Assert.Equal((null, 0), (await journal.GetMetadataAsync(), await silo.CountPartsAsync(_id)));
        await journal.DeleteAsync(None);
        await journal.AppendAsync(Bytes("e"), None);
        Assert.Equal("e", await silo.TextOfAsync(_id));
    }

    [Fact]
    public async Task A_stale_writer_is_fenced_and_never_revives_a_deleted_journal()
    {
        var (stale, fresh, unaware) = (silo.Open(_id), silo.Open(_id), silo.Open(_id));
        await ReadAsync(unaware);
        await stale.AppendAsync(Bytes("a"), None);
        await ReadAsync(fresh);
        await fresh.AppendAsync(Bytes("b"), None);
        foreach (var loser in (IJournalStorage[])[stale, unaware])
        {
            await Assert.ThrowsAsync<InconsistentStateException>(async () => await loser.AppendAsync(Bytes("x"), None));
            await Assert.ThrowsAsync<InconsistentStateException>(async () =>
                await loser.ReplaceAsync(Bytes("x"), None)
            );
            await Assert.ThrowsAsync<InconsistentStateException>(async () => await loser.DeleteAsync(None));
        }

        Assert.Equal("ab", (await ReadAsync(stale)).Text);
        await fresh.DeleteAsync(None);
        await Assert.ThrowsAsync<InconsistentStateException>(async () => await stale.AppendAsync(Bytes("x"), None));
        Assert.Null(await stale.GetMetadataAsync());
    }

    [Fact]
    public async Task Writes_of_any_size_are_atomic_and_leave_nothing_behind()
    {
        var (journal, stale, large) = (silo.Open(_id), silo.Open(_id), new byte[10 << 20]);
        new Random(1).NextBytes(large);
        await stale.AppendAsync(Bytes("old"), None);
        await journal.ReplaceAsync(new(large), None);
        await journal.AppendAsync(Bytes("a"), None);
        await journal.AppendAsync(new(large, 0, JournalParts.MaxBytes + 1), None);
        await journal.AppendAsync(Bytes("b"), None);
        await Assert.ThrowsAsync<InconsistentStateException>(async () => await stale.AppendAsync(new(large), None));
        byte[] expected = [.. large, (byte)'a', .. large.AsSpan(0, JournalParts.MaxBytes + 1), (byte)'b'];
        Assert.True((await ReadAsync(silo.Open(_id))).Bytes.Span.SequenceEqual(expected));

        await journal.ReplaceAsync(Bytes("small"), None);
        await silo.SweepAsync(TimeSpan.Zero);
        Assert.Equal(("small", 1), (await silo.TextOfAsync(_id), await silo.CountPartsAsync(_id)));
    }

    [Fact]
    public async Task The_bytes_are_copied_before_the_call_returns_its_task()
    {
        var buffer = new byte[3 * JournalParts.MaxBytes];
        var append = silo.Open(_id).AppendAsync(new ReadOnlySequence<byte>(buffer), None);
        Array.Fill(buffer, (byte)1);
        await append;
        Assert.Equal(buffer.Length, (await ReadAsync(silo.Open(_id))).Bytes.Span.Count((byte)0));
    }

    [Fact]
    public async Task Compaction_is_asked_for_after_many_appends_or_bytes_and_also_by_a_new_reader()
    {
        var (journal, reader) = (silo.Open(_id), silo.Open(_id));
        for (var appends = 0; appends < 1000; appends++)
        {
            Assert.False(journal.IsCompactionRequested);
            await journal.AppendAsync(Bytes("a"), None);
        }

        Assert.Equal(1000, (await ReadAsync(reader)).Bytes.Length);
        Assert.True(journal.IsCompactionRequested && reader.IsCompactionRequested);
        await journal.ReplaceAsync(new(new byte[2 << 20]), None);
        await journal.AppendAsync(new(new byte[1 << 20]), None);
        Assert.False(journal.IsCompactionRequested);
        await journal.AppendAsync(new(new byte[2 << 20]), None);
        Assert.True(journal.IsCompactionRequested);
    }

    [Fact]
    public async Task Metadata_has_an_ETag_of_its_own_and_does_not_disturb_the_writer()
    {
        var (writer, other) = (silo.Open(_id), silo.Open(_id));
        Assert.Null(await other.UpdateMetadataAsync(Set("a", "1")));
        Assert.True(await writer.CreateIfNotExistsAsync(Set("a", "1")));
        Assert.False(await other.CreateIfNotExistsAsync(Set("a", "2")));
        var first = (await other.GetMetadataAsync())!;
        Assert.Equal(Set("a", "1"), first.Properties);

        await writer.AppendAsync(Bytes("x"), None);
        Assert.Equal(first.ETag, (await other.UpdateMetadataAsync(Set("a", "1"), ["none"], first.ETag))!.ETag);
        var second = (await other.UpdateMetadataAsync(Set("b", "ü😀"), ["a"], first.ETag))!;
        Assert.NotEqual(first.ETag, second.ETag);
        Assert.Null(await other.UpdateMetadataAsync(Set("b", "3"), null, first.ETag));
        Assert.Null(await other.UpdateMetadataAsync(Set("b", "3"), null, "no ETag"));
        await writer.ReplaceAsync(Bytes("y"), None);
        Assert.Equal(Set("b", "ü😀"), (await ReadAsync(other)).Metadata!.Properties);

        await writer.DeleteAsync(None);
        await writer.CreateIfNotExistsAsync();
        Assert.Null(await other.UpdateMetadataAsync(Set("b", "4"), null, second.ETag));
        Assert.Empty((await other.GetMetadataAsync())!.Properties);
    }

    [Fact]
    public async Task Of_many_who_claim_a_journal_by_its_ETag_one_wins()
    {
        await silo.Open(_id).CreateIfNotExistsAsync();
        var etag = (await silo.Open(_id).GetMetadataAsync())!.ETag;
        var claims = Enumerable
            .Range(0, 20)
            .Select(owner => silo.Open(_id).UpdateMetadataAsync(Set("owner", $"{owner}"), null, etag).AsTask());
        Assert.Single(await Task.WhenAll(claims), static claim => claim is not null);
    }

    [Fact]
    public async Task Invalid_arguments_are_refused_and_change_nothing()
    {
        var (journal, large) = (silo.Open(_id), new string('x', 40_000));
        await journal.CreateIfNotExistsAsync(Set("a", large));
        Func<ValueTask<IJournalMetadata?>>[] updates =
        [
            () => journal.UpdateMetadataAsync(Set("$format", "x")),
            () => journal.UpdateMetadataAsync(remove: ["$format"]),
            () => journal.UpdateMetadataAsync(Set("a", "x"), ["a"]),
            () => journal.UpdateMetadataAsync(Set("b", "\ud800")),
            () => journal.UpdateMetadataAsync(Set("b", large)),
        ];
        await Assert.AllAsync(updates, update => Assert.ThrowsAsync<ArgumentException>(async () => await update()));
        Assert.Equal(Set("a", large), (await journal.GetMetadataAsync())!.Properties);
        Assert.Throws<ArgumentException>(() => silo.Open(large));

        var longest = new string('x', JournalKeys.MaxIdLength);
        await silo.Open(longest).AppendAsync(new(new byte[JournalParts.MaxBytes]), None);
        Assert.Equal(JournalParts.MaxBytes, (await ReadAsync(silo.Open(longest))).Bytes.Length);
    }

    [Fact]
    public async Task The_catalog_compares_ids_as_ordinal_strings_and_has_their_metadata()
    {
        string[] ends = ["", "a", "a\0", "a\0b", "a/b", "ab", "b", "\ud800", "😀", "\ufffd", "\uffff"];
        var ids = Array.ConvertAll(ends, end => _id + end);
        await Task.WhenAll(ids.Select(id => silo.Open(id).CreateIfNotExistsAsync(Set("n", $"{id.Length}")).AsTask()));
        foreach (var (prefix, first, last) in from a in ids from b in ids from c in ids.Take(3) select (c, a, b))
        {
            var found = await ListAsync(
                new()
                {
                    Prefix = new(prefix),
                    MinId = new(first),
                    MaxId = new(last),
                }
            );
            Assert.Equal(
                ids.Where(id =>
                    id.StartsWith(prefix, StringComparison.Ordinal)
                    && string.CompareOrdinal(id, first) >= 0
                    && string.CompareOrdinal(id, last) <= 0
                ),
                found.Select(static entry => entry.Id.Value).Order(StringComparer.Ordinal),
                StringComparer.Ordinal
            );
            Assert.All(found, static entry => Assert.Null(entry.Metadata));
        }

        var all = await ListAsync(new() { Prefix = new(_id), IncludeMetadata = true });
        Assert.All(all, static entry => Assert.Equal($"{entry.Id.Value.Length}", entry.Metadata!.Properties["n"]));
        Assert.Superset(ids.ToHashSet(), (await ListAsync(null)).Select(static entry => entry.Id.Value).ToHashSet());
    }

    [Fact]
    public async Task A_listing_of_many_pages_has_each_journal_once()
    {
        var ids = Enumerable.Range(0, 300).Select(number => $"{_id}/{number:d3}").ToArray();
        await Task.WhenAll(ids.Select(id => silo.Open(id).CreateIfNotExistsAsync(Set("a", new('x', 10_000))).AsTask()));
        Assert.Equal(ids, (await ListAsync(new() { Prefix = new(_id) })).Select(static entry => entry.Id.Value));
    }

    // A change would make stored journals disappear.
    [Fact]
    public void The_keys_of_a_journal_never_change()
    {
        var head = JournalKeys.HeadOf("a/ü");
        Assert.Equal("020061002F00FC000010A505D7", Convert.ToHexString(head));
        Assert.Equal(
            "0310A505D7246497CAB26EDCD2DE24AC5D000000000000000700000009",
            Convert.ToHexString(JournalKeys.PartOf(head, 7, 9))
        );
    }

    private static Dictionary<string, string> Set(string name, string value) => new() { [name] = value };

    private ValueTask<List<JournalCatalogEntry>> ListAsync(JournalCatalogListOptions? options) =>
        silo.Services.GetRequiredService<IJournalStorageCatalog>().ListAsync(options).ToListAsync();
}
