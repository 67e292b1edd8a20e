using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Journaling;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;
using Xunit;
using static Orleans.Raft.Journaling.Tests.JournalSilo;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Reads and writes of several requests, between which something else happens.</summary>
[Trait("Verdict", "Safety")]
public sealed class InterruptedJournalTests : IClassFixture<JournalSilo>
{
    private static readonly CancellationToken None = CancellationToken.None;
    private static readonly byte[] Large = new byte[3 * JournalParts.MaxBytes];

    private readonly string _id = $"test/{Guid.NewGuid():N}";
    private readonly JournalSilo _silo;
    private readonly WatchedGroups _groups;
    private readonly RaftJournalStorage _storage;

    public InterruptedJournalTests(JournalSilo silo)
    {
        (_silo, _groups) = (silo, new WatchedGroups(silo.Services.GetRequiredService<LocalRaft>().Groups));
        _storage = new(
            "watched",
            new RowFamily(FamilySettings.Journals, _groups, null),
            "json",
            TimeProvider.System,
            silo.Services
        );
    }

    [Fact]
    public async Task A_write_with_an_unknown_outcome_cannot_apply_after_the_next_read_on_its_silo()
    {
        var journal = Open();
        await journal.AppendAsync(Bytes("a"), None);
        Func<Task>? lost = null;
        _groups.Before = (_, send) =>
        {
            (lost, _groups.Before) = (send, null);
            throw new OutcomeUnknownException("no answer");
        };
        await Assert.ThrowsAsync<OutcomeUnknownException>(async () => await journal.AppendAsync(Bytes("late"), None));

        var next = Open();
        Assert.Equal("a", (await ReadAsync(next)).Text);
        await lost!();
        await next.AppendAsync(Bytes("b"), None);
        Assert.Equal("ab", await _silo.TextOfAsync(_id));
    }

    [Fact]
    public async Task A_late_write_of_a_writer_that_has_read_nothing_replaces_no_later_one()
    {
        await _silo.Open(_id).AppendAsync(Bytes("a"), None);
        Func<Task>? lost = null;
        _groups.Before = (request, send) =>
        {
            lost = send;
            return request == 2 ? throw new OutcomeUnknownException("no answer") : Task.CompletedTask;
        };
        await Assert.ThrowsAsync<OutcomeUnknownException>(async () => await Open().ReplaceAsync(Bytes("late"), None));

        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => _silo.Open(_id).AppendAsync(Bytes("b"), None).AsTask()));
        await lost!();
        Assert.Equal("abbbbb", await _silo.TextOfAsync(_id));
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(1, false)]
    [InlineData(3, true)]
    [InlineData(3, false)]
    public async Task A_write_of_jobs_is_repeated_through_an_outage_and_applied_once(int parts, bool hasArrived)
    {
        var id = $"jobs/shards/{Guid.NewGuid():N}";
        var (journal, text) = (_storage.CreateStorage(new(id)), new string('b', parts * JournalParts.MaxBytes));
        await journal.CreateIfNotExistsAsync();
        Func<Task>? lost = null;
        _groups.Before = async (request, send) =>
        {
            if (request == parts)
            {
                await (hasArrived ? send() : Task.CompletedTask);
                lost = send;
                throw new OutcomeUnknownException("no answer");
            }

            if (request == parts + 1)
            {
                throw new RaftUnavailableException("no majority");
            }
        };
        await journal.AppendAsync(Bytes(text), None);
        await journal.AppendAsync(Bytes("c"), None);
        await lost!();
        Assert.Equal(text + "c", await _silo.TextOfAsync(id));
    }

    [Fact]
    public async Task A_shard_of_jobs_is_listed_once_its_creator_has_read_it_and_a_new_owner_fences_the_former()
    {
        var id = new JournalId($"jobs/shards/{Guid.NewGuid():N}");
        var (former, next) = (_storage.CreateStorage(id), _storage.CreateStorage(id));
        await former.CreateIfNotExistsAsync(new Dictionary<string, string> { ["DurableJobsOwner"] = "" });
        Assert.DoesNotContain(await _storage.ListAsync().ToListAsync(), entry => entry.Id == id);
        await ReadAsync(former);
        Assert.Contains(await _storage.ListAsync().ToListAsync(), entry => entry.Id == id);

        var claim = await next.UpdateMetadataAsync(new Dictionary<string, string> { ["DurableJobsOwner"] = " " });
        Assert.Equal((await next.GetMetadataAsync())!.ETag, claim!.ETag);
        await ReadAsync(next);
        await Assert.ThrowsAsync<Orleans.Storage.InconsistentStateException>(async () =>
            await former.AppendAsync(Bytes("late"), None)
        );
        await next.AppendAsync(Bytes("a"), None);
        Assert.Equal("a", await _silo.TextOfAsync(id.Value));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_unanswered_claim_of_jobs_fences_the_former_owner(bool hasArrived)
    {
        var id = $"jobs/shards/{Guid.NewGuid():N}";
        var (former, next) = (_silo.Open(id), _storage.CreateStorage(new(id)));
        await former.CreateIfNotExistsAsync();
        var etag = (await next.GetMetadataAsync())!.ETag;
        Func<Task>? lost = null;
        _groups.Before = async (_, send) =>
        {
            (lost, _groups.Before) = (send, null);
            await (hasArrived ? send() : Task.CompletedTask);
            throw new OutcomeUnknownException("no answer");
        };
        var claim = await next.UpdateMetadataAsync(OwnedBy("next"), null, etag);
        await ReadAsync(next);
        await lost!();

        Assert.Equal((await next.GetMetadataAsync())!.ETag, claim?.ETag);
        await Assert.ThrowsAsync<Orleans.Storage.InconsistentStateException>(async () =>
            await former.AppendAsync(Bytes("late"), None)
        );
        await next.AppendAsync(Bytes("a"), None);
        Assert.Equal("a", await _silo.TextOfAsync(id));
    }

    [Fact]
    public async Task An_unanswered_claim_of_jobs_that_has_lost_does_not_fence_the_winner()
    {
        var id = $"jobs/shards/{Guid.NewGuid():N}";
        var (winner, loser) = (_silo.Open(id), _storage.CreateStorage(new(id)));
        await winner.CreateIfNotExistsAsync();
        var etag = (await loser.GetMetadataAsync())!.ETag;
        await winner.UpdateMetadataAsync(OwnedBy("winner"), null, etag);
        await ReadAsync(winner);

        _groups.Before = (request, _) => request == 1 ? throw new OutcomeUnknownException("lost") : Task.CompletedTask;
        Assert.Null(await loser.UpdateMetadataAsync(OwnedBy("loser"), null, etag));
        await winner.AppendAsync(Bytes("a"), None);
    }

    [Fact]
    public async Task A_large_write_that_is_interrupted_has_failed_for_certain_and_its_parts_are_swept_later()
    {
        await Open().AppendAsync(Bytes("a"), None);
        _groups.Before = async (request, send) =>
        {
            if (request == 3)
            {
                await send();
                throw new OutcomeUnknownException("no answer");
            }
        };
        await Assert.ThrowsAsync<RaftUnavailableException>(async () => await Open().ReplaceAsync(new(Large), None));
        await _silo.SweepAsync(TimeSpan.FromMinutes(50));
        Assert.Equal(("a", 3), (await _silo.TextOfAsync(_id), await _silo.CountPartsAsync(_id)));
        await _silo.SweepAsync(TimeSpan.FromMinutes(70));
        Assert.Equal(("a", 1), (await _silo.TextOfAsync(_id), await _silo.CountPartsAsync(_id)));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_large_write_whose_parts_were_swept_meanwhile_fails(int before)
    {
        await Open().AppendAsync(Bytes("a"), None);
        _groups.Before = (request, _) =>
            request == before ? _silo.SweepAsync(TimeSpan.FromDays(1)) : Task.CompletedTask;
        await Assert.ThrowsAsync<RaftUnavailableException>(async () => await Open().ReplaceAsync(new(Large), None));
        Assert.Equal(("a", 1), (await _silo.TextOfAsync(_id), await _silo.CountPartsAsync(_id)));
    }

    [Fact]
    public async Task A_read_of_several_pages_never_mixes_two_contents()
    {
        var writer = _silo.Open(_id);
        await writer.ReplaceAsync(new(Large), None);
        _groups.Before = (request, _) =>
            request == 3 ? writer.ReplaceAsync(Bytes(new('n', Large.Length)), None).AsTask() : Task.CompletedTask;
        Assert.Equal(Large.Length, (await ReadAsync(Open())).Bytes.Span.Count((byte)'n'));
    }

    [Fact]
    public async Task A_listing_fails_if_one_group_does_not_answer()
    {
        _groups.Before = (request, _) => request == 2 ? throw new RaftUnavailableException("down") : Task.CompletedTask;
        await Assert.ThrowsAsync<RaftUnavailableException>(async () => await _storage.ListAsync().ToListAsync());
    }

    private static Dictionary<string, string> OwnedBy(string silo) => new() { ["DurableJobsOwner"] = silo };

    private IJournalStorage Open() => _storage.CreateStorage(new JournalId(_id));

    /// <summary>A group that asks <see cref="WatchedGroups.Before"/> before each read and write.</summary>
    public class WatchedGroup : DispatchProxy
    {
        internal (IRaftGroup Inner, WatchedGroups Owner) Parts { get; set; }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            targetMethod!.ReturnType == typeof(ValueTask<ReadOnlyMemory<byte>>)
                ? new ValueTask<ReadOnlyMemory<byte>>(
                    Parts.Owner.SendAsync(() =>
                        ((ValueTask<ReadOnlyMemory<byte>>)targetMethod.Invoke(Parts.Inner, args)!).AsTask()
                    )
                )
                : targetMethod.Invoke(Parts.Inner, args);
    }

    internal sealed class WatchedGroups(RaftGroupFactory inner) : IRaftGroupFactory, IFamilyCatalog
    {
        private int _requests;

        /// <summary>Gets the number of each request since it was set, from 1, and a way to send that request.</summary>
        public Func<int, Func<Task>, Task>? Before
        {
            get;
            set => (field, _requests) = (value, 0);
        }

        public int FeatureLevel => inner.FeatureLevel;

        public IRaftGroup GetGroup(string name, int index)
        {
            var group = DispatchProxy.Create<IRaftGroup, WatchedGroup>();
            ((WatchedGroup)group).Parts = (inner.GetGroup(name, index), this);
            return group;
        }

        public ValueTask<int> CountGroupsAsync(string name, CancellationToken cancellationToken) =>
            inner.CountGroupsAsync(name, cancellationToken);

        public ValueTask<CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken) =>
            inner.FindFamilyAsync(name, cancellationToken);

        public async Task<ReadOnlyMemory<byte>> SendAsync(Func<Task<ReadOnlyMemory<byte>>> send)
        {
            await (Before?.Invoke(Interlocked.Increment(ref _requests), send) ?? Task.CompletedTask);
            return await send();
        }
    }
}
