using System.Collections.Immutable;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

/// <summary>Each case is the class of one state in successive releases. All but the last are known to start.</summary>
public sealed class SampleRulesTests
{
    private const string StoredSample = """
        { "kinds": [{ "grainType": "wallet", "stateName": "s", "samples": [{
          "class": "Shop.Wallet", "serializer": 1, "wrapper": "", "first": "IEABAQPg",
          "members": [{ "path": ".Cents", "name": "Shop.Wallet.Cents", "type": "System.Int32",
            "values": [{ "text": "1", "bytes": "4 1 BQ==", "isLarge": false }, { "text": "2", "bytes": "4 1 CQ==", "isLarge": false }] }],
          "isPartial": false, "isRolledBack": false }] }] }
        """;

    private static readonly StateSerializer Binary = new(
        new OrleansGrainStorageSerializer(
            new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>()
        )
    );
    private static readonly StateSerializer Json = new(new PlainJson());
    private static readonly StateShapes Shapes = new([], []);

    [Theory]
    [InlineData("Wallet.Cents was stored as 1, it would read 0", typeof(Wallet), typeof(Wallet.AsRecord))]
    [InlineData("AsRecord.Cents", typeof(Wallet.AsRecord), typeof(Wallet))]
    [InlineData("Wallet.Cents was stored as 1, it would read 0", typeof(Wallet), typeof(Wallet.OtherId))]
    [InlineData("Wallet.Cents", typeof(Wallet), typeof(Wallet.LostId))]
    [InlineData("Wallet.Cents", typeof(Wallet), typeof(Wallet.Unsigned))]
    [InlineData("Cents was a System.Int32 and is a System.String", typeof(Wallet), typeof(Wallet.AsText))]
    [InlineData("Wallet.Cents", typeof(Wallet), typeof(Wallet.Narrowed))]
    [InlineData("into Visits", typeof(Wallet), typeof(Wallet.Replaced))]
    [InlineData("Wallet.Cents", typeof(Wallet), typeof(Wallet.Derived))]
    [InlineData("Balance would get what is stored for", typeof(Wallet), typeof(Wallet.Removed), typeof(Wallet.Renamed))]
    [InlineData(
        "Balance would get",
        typeof(Wallet.Removed),
        typeof(Wallet),
        typeof(Wallet.Removed),
        typeof(Wallet.Renamed)
    )]
    [InlineData(
        "reading fails",
        typeof(Cart<Wallet.Removed>),
        typeof(Cart<Wallet>),
        typeof(Cart<Wallet.Removed>),
        typeof(Cart<Noted>)
    )]
    [InlineData("Customer.City", typeof(Customer), typeof(Customer.Inserted))]
    [InlineData("Customer.IsBanned was stored as True", typeof(Customer), typeof(Customer.Swapped))]
    [InlineData("Customer.City", typeof(Customer), typeof(Customer.WithoutFirst))]
    [InlineData("stored as Paid, it would read Held", typeof(Holder<Stage>), typeof(Holder<StageInserted>))]
    [InlineData("stored as Paid, it would read Shipped", typeof(Holder<Stage>), typeof(Holder<StageWithoutMiddle>))]
    [InlineData(
        "the value Shipped",
        typeof(Holder<Stage>),
        typeof(Holder<StageWithoutLast>),
        typeof(Holder<StageReused>)
    )]
    [InlineData("Wallet.Cents", typeof(Holder<Wallet>), typeof(Holder<Wallet.OtherId>))]
    [InlineData("Wallet.Cents", typeof(Holder<Wallet[]>), typeof(Holder<Wallet.OtherId[]>))]
    [InlineData("Wallet.Cents", typeof(Holder<Queue<Wallet>>), typeof(Holder<Queue<Wallet.AsRecord>>))]
    [InlineData("Wallet.Cents", typeof(Holder<(int, Wallet)>), typeof(Holder<(int, Wallet.OtherId)>))]
    [InlineData("Wallet.Cents", typeof(Collections<Wallet>), typeof(Collections<Wallet.OtherId>))]
    [InlineData("Customer.IsBanned", typeof(Holder<Customer>), typeof(OtherHolder<Customer.Swapped>))]
    [InlineData("Tree.Size was stored as 1, it would read nothing", typeof(Tree), typeof(MovedTree))]
    [InlineData("one of several subclasses", typeof(Holder<Payment>), typeof(Holder<Wallet>))]
    public void A_release_that_would_misread_a_stored_value_is_refused(string expected, params Type[] releases) =>
        Assert.Contains(expected, ProblemsOf(Deploy(Binary, releases)));

    [Theory]
    [InlineData(typeof(Wallet), typeof(Wallet))]
    [InlineData(typeof(Wallet), typeof(Wallet.Renamed))]
    [InlineData(typeof(Wallet), typeof(Wallet.Renamed), typeof(Wallet.RenamedAgain))]
    [InlineData(typeof(Wallet), typeof(Wallet.Widened))]
    [InlineData(typeof(Wallet), typeof(Wallet.Removed))]
    [InlineData(typeof(Wallet), typeof(Wallet.Removed), typeof(Wallet.Added))]
    [InlineData(typeof(Wallet), typeof(Wallet.RemovedAndAdded))]
    [InlineData(typeof(Wallet), typeof(Wallet.Added))]
    [InlineData(typeof(Wallet), typeof(Wallet.OwnField))]
    [InlineData(typeof(Wallet), typeof(Wallet.Converted))]
    [InlineData(typeof(Wallet.LostId), typeof(Wallet))]
    [InlineData(typeof(Wallet), typeof(Wallet.Widened), typeof(Wallet), typeof(Wallet.Added))]
    [InlineData(typeof(Wallet), typeof(Wallet.Removed), typeof(Wallet), typeof(Wallet.Renamed))]
    [InlineData(typeof(Customer), typeof(Customer.Appended))]
    [InlineData(typeof(Customer), typeof(Customer.WithoutLast))]
    [InlineData(typeof(Holder<Stage>), typeof(Holder<StageAppended>))]
    [InlineData(typeof(Holder<Stage>), typeof(Holder<StageRenamed>))]
    [InlineData(typeof(Holder<Stage>), typeof(Holder<StageWithoutLast>))]
    [InlineData(typeof(Holder<Wallet>), typeof(OtherHolder<Wallet.Renamed>))]
    [InlineData(typeof(Holder<float>), typeof(Holder<double>))]
    [InlineData(typeof(Holder<Payment>), typeof(OtherHolder<Payment>))]
    [InlineData(typeof(Collections<Wallet>), typeof(Collections<Wallet.Added>))]
    [InlineData(typeof(Tree), typeof(Tree))]
    public void A_harmless_change_starts_without_a_word_and_so_does_its_rollback(params Type[] releases)
    {
        var forward = Deploy(Binary, releases);
        var back = Deploy(Binary, [.. releases, releases[^2]]);

        Assert.Equal("", ProblemsOf(forward) + ProblemsOf(back));
        Assert.Empty(forward.MaybeRenamed);
        Assert.True(back.IsKnown);
    }

    [Theory]
    [InlineData(typeof(Wallet), typeof(Wallet.AsRecord))]
    [InlineData(typeof(Wallet), typeof(Wallet.OtherId))]
    [InlineData(typeof(Wallet), typeof(Wallet.Removed))]
    [InlineData(typeof(Wallet), typeof(Wallet.Added))]
    [InlineData(typeof(Customer), typeof(Customer.Inserted))]
    [InlineData(typeof(Holder<List<int>>), typeof(Holder<ImmutableArray<long>>))]
    public void JSON_allows_what_keeps_the_names(params Type[] releases)
    {
        var last = Deploy(Json, releases);

        Assert.Equal("", ProblemsOf(last));
        Assert.Empty(last.MaybeRenamed);
    }

    [Fact]
    public void JSON_refuses_an_inserted_enum_value_because_it_stores_numbers() =>
        Assert.Contains(
            "it would read Held",
            ProblemsOf(Deploy(Json, [typeof(Holder<Stage>), typeof(Holder<StageInserted>)]))
        );

    [Fact]
    public void A_member_that_JSON_may_have_renamed_is_reported_once()
    {
        Assert.Equal(["Cents"], Deploy(Json, [typeof(Wallet), typeof(Wallet.Renamed)]).MaybeRenamed);
        Assert.Empty(Deploy(Json, [typeof(Wallet), typeof(Wallet.Renamed), typeof(Wallet.Renamed)]).MaybeRenamed);
    }

    [Fact]
    public void Each_subclass_and_its_members_are_sampled()
    {
        var sample = Assert.Single(Deploy(Binary, [typeof(Holder<List<Payment>>)]).Samples);

        Assert.Equal([".Value[]", ".Value[].Number"], sample.Members.Select(static one => one.Path));
        Assert.Equal(
            [typeof(Card).FullName, typeof(Cash).FullName],
            sample.Members[0].Values.Select(static one => one.Text)
        );
    }

    [Fact]
    public void A_member_of_one_subclass_counts_as_removed_although_another_has_one_of_its_name()
    {
        var first = Deploy(Binary, [typeof(Holder<Payment>)]).Samples[0];
        var number = first.Members[1];
        var second = first with { Members = [first.Members[0], number with { Within = [typeof(Cash).FullName!] }] };
        var reading = new SampleReading { Renamings = { new(number.Path, ".Value.Holder", number, number.Name) } };

        var third = SampleRules.Compare([first, second], first with { Members = [] }, (sample, _) =>
            ReferenceEquals(sample, first) ? reading : new()
        );

        Assert.Contains("Value.Holder would get what is stored", ProblemsOf(third));
    }

    [Fact]
    public void A_member_may_become_nullable_and_the_way_back_depends_on_the_stored_states()
    {
        var back = Deploy(Binary, [typeof(Wallet), typeof(Wallet.Optional), typeof(Wallet)]);

        Assert.True(Assert.Single(back.Conflicts).FailsLoudly);
        Assert.False(Assert.Single(Deploy(Binary, [typeof(Wallet), typeof(Wallet.AsRecord)]).Conflicts).FailsLoudly);
    }

    [Fact]
    public void A_release_that_fails_on_some_values_of_a_sample_keeps_the_others()
    {
        var narrowed = Deploy(Binary, [typeof(Wallet), typeof(Wallet.Narrowed)]);
        ClassSample[] rest = [narrowed.Samples[0]];

        Assert.Equal(typeof(Wallet).FullName, rest[0].Class);
        Assert.Empty(Assert.Single(narrowed.Conflicts).Uncompared);
        Assert.Equal("", ProblemsOf(Compare(narrowed.Samples, typeof(Wallet.Narrowed), Binary)));
        Assert.Contains("it would read 0", ProblemsOf(Compare(rest, typeof(Wallet.AsRecord), Binary)));
    }

    [Fact]
    public void A_member_of_which_no_value_can_be_read_counts_as_not_compared() =>
        Assert.Contains(
            $"{typeof(Wallet).FullName}.Cents",
            Assert.Single(Deploy(Binary, [typeof(Wallet), typeof(Wallet.AsText)]).Conflicts).Uncompared
        );

    [Fact]
    public void Restarts_and_rollbacks_add_no_samples() =>
        Assert.Equal(
            2,
            Deploy(
                Binary,
                [.. Enumerable.Range(0, 20).Select(static one => one % 2 == 0 ? typeof(Wallet) : typeof(Wallet.Added))]
            ).Samples.Length
        );

    [Fact]
    public void A_state_that_becomes_transactional_is_refused()
    {
        var plain = Deploy(Binary, [typeof(Wallet)]).Samples[0];
        var reading = new SampleReader(
            plain,
            plain with
            {
                Wrapper = "TransactionalStateRecord",
            },
            TypedSerializer.For(typeof(Wallet), Binary.Serializer),
            Shapes,
            isLenient: false
        ).Read();

        Assert.Equal(
            ["it was stored as a plain state, and would be read as a TransactionalStateRecord"],
            reading.Problems
        );
    }

    [Fact]
    public async Task The_samples_that_0_6_0_has_stored_judge_one_deployment()
    {
        var history = JsonSerializer.Deserialize<ReleaseHistory>(StoredSample, ReleaseHistory.Json)!;

        Assert.Contains("it would read 0", (await CheckAsync(history, typeof(Wallet.AsRecord))).Refusal);
        var next = (await CheckAsync(history, typeof(Wallet))).History;
        Assert.Empty(next.Kinds[0].Samples);
        Assert.Contains("Cents was stored as number 1", (await CheckAsync(next, typeof(Wallet.AsRecord))).Refusal);
    }

    [Fact]
    public async Task A_sample_that_0_7_0_has_replaced_by_a_layout_no_longer_counts()
    {
        var judged = StoredSample.Replace("\"isPartial\"", "\"isJudged\": true, \"isPartial\"");
        var history = JsonSerializer.Deserialize<ReleaseHistory>(judged, ReleaseHistory.Json)!;

        var check = await CheckAsync(history, typeof(Wallet.AsRecord));

        Assert.Null(check.Refusal);
        Assert.Empty(check.History.Kinds[0].Samples);
    }

    [Theory]
    [InlineData(0x777, "which this silo does not have")]
    [InlineData(0x1001, "of version 2, which this release has no conversion from")]
    public async Task A_sample_that_the_release_has_no_reader_for_goes_only_if_no_state_needs_it(int id, string text)
    {
        var other = StoredSample.Replace("\"serializer\": 1", $"\"serializer\": {id}");
        var history = JsonSerializer.Deserialize<ReleaseHistory>(other, ReleaseHistory.Json)!;

        var needed = await CheckAsync(history, typeof(Wallet));
        var unneeded = await CheckAsync(history, typeof(Wallet), new(_ => AsyncEnumerable.Empty<StoredPayload>()));

        Assert.Contains(text, needed.Refusal);
        Assert.Null(unneeded.Refusal);
        Assert.Empty(unneeded.History.Kinds[0].Samples);
    }

    private static async Task<ReleaseCheck> CheckAsync(ReleaseHistory history, Type state, StateSearch? search = null)
    {
        var services = new ServiceCollection().AddLogging().AddSerializer().BuildServiceProvider();
        var serializers = new StateSerializers(
            "raft",
            new(Binary.Serializer, false, null),
            null!,
            new(services.GetRequiredService<Serializer>(), services),
            new(services),
            TimeProvider.System,
            NullLogger.Instance
        );
        var release = new Release("raft", new RaftGrainStorageOptions(), serializers, services);
        var check = new ReleaseCheck(history);
        var kind = new DeclaredKind(GrainType.Create("wallet"), "s", state);
        await release.CheckKindAsync(check, kind, Binary, search ?? StateSearch.Blind, isRunning: false);
        return check;
    }

    private static string ProblemsOf(SampleComparison comparison) =>
        string.Join("; ", comparison.Conflicts.SelectMany(static one => one.Problems));

    private static SampleComparison Deploy(StateSerializer serializer, Type[] releases)
    {
        var last = new SampleComparison([], [], IsKnown: false, []);
        foreach (var release in releases)
        {
            Assert.Equal("", ProblemsOf(last));
            var stored = ReleaseHistory.Decode(ReleaseHistory.Empty.With(new("g", "s", last.Samples)).Encode());
            last = Compare(stored.Of(new("g", "s")).Samples, release, serializer);
        }

        return last;
    }

    private static SampleComparison Compare(ClassSample[] earlier, Type release, StateSerializer serializer)
    {
        var own = SampleWriter.Write(new DeclaredKind(GrainType.Create("g"), "s", release), serializer, Shapes);
        var typed = TypedSerializer.For(release, serializer.Serializer);
        Assert.NotEmpty(own.Members);
        return SampleRules.Compare(earlier, own, (sample, isLenient) =>
            new SampleReader(sample, own, typed, Shapes, isLenient).Read()
        );
    }

    private sealed class PlainJson : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => new(JsonSerializer.SerializeToUtf8Bytes(input));

        public T? Deserialize<T>(BinaryData input) => JsonSerializer.Deserialize<T>(input.ToMemory().Span);
    }
}
