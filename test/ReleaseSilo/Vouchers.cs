using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace ReleaseSilo;

/// <summary>
/// The part of the application that needs release 0.3.0. Each owner has vouchers, which are numbered from 1 upwards and
/// have two indexes. A voucher comes with an offer, which expires soon if its number is odd, and with an event, which
/// becomes a dead letter if its number is a multiple of five. Backups are encrypted.
/// </summary>
internal static class Vouchers
{
    public const string Provider = "parking";
    public const string Namespace = "vouchers";

    public static readonly DateTimeOffset Distant = new(2200, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private static readonly RaftIndexBuilder<Voucher> Stored = RaftIndex.For<VoucherGrain, Voucher>("voucher");

    private static readonly RaftIndex<Voucher> ByOwner = Stored
        .On("by-owner", static voucher => voucher.Owner)
        .ThenByDescending(static voucher => voucher.Number / 4m);

    // The further columns put the encodings of other types into the golden data.
    private static readonly RaftIndex<Voucher> ByTag = Stored
        .OnEach("by-tag", static voucher => new[] { $"{voucher.Owner}/ä", $"{voucher.Owner}/\0", null })
        .ThenBy(static voucher => -voucher.Number)
        .ThenBy(static voucher => voucher.Number / -3.0)
        .ThenByDescending(static voucher => Distant.AddDays(voucher.Number))
        .ThenBy(static voucher => new Guid(voucher.Number, 1, 2, new byte[8]))
        .ThenBy(static voucher => voucher.Number % 2 == 0);

    public static void Add(ISiloBuilder orleans) =>
        orleans
            .AddRaftGrainStorage("raft", static options =>
            {
                options.Indexes.Add(ByOwner);
                options.Indexes.Add(ByTag);
                options.Indexes.Add(Stored.ExpireAfter(TimeSpan.FromDays(36_000)));
                options.Indexes.Add(
                    RaftIndex
                        .For<VoucherGrain, Offer>("offer")
                        .ExpireAfter(TimeSpan.FromSeconds(1), static offer => offer.ValidUntil)
                );
            })
            .AddRaftStreams(Provider, static options => (options.Groups, options.DeadLetterAfterRejections) = (1, 2))
            .ConfigureRaftBackups(static options =>
                (options.Keys["test"], options.EncryptWith) = (new string('7', 64), "test")
            );

    /// <summary>Answers a verb about the vouchers of an owner.</summary>
    public static async Task<string?> AskAsync(IServiceProvider services, string verb, string owner, string? text)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
        var streams = services.GetRequiredKeyedService<IRaftStreamManagement>(Provider);
        var indexes = services.GetRequiredKeyedService<IRaftIndexManagement>("raft");
        var expiry = services.GetRequiredService<IRaftExpiryManagement>();
        switch (verb)
        {
            case "issue":
                var soon = TimeProvider.System.GetUtcNow().AddSeconds(2);
                await IssueAsync(grains, owner, NumberOf(text!), soon);
                return text;
            case "vouchers":
                return await DescribeAsync(services, owner);
            case "page":
                var page = await catalog.Query(ByOwner).Equal(owner).ToPageAsync(3, text);
                return string.Join(',', page.Items.Select(static item => item.State.Number));
            case "token":
                return (await catalog.Query(ByOwner).Equal(owner).ToPageAsync(3)).NextToken;
            case "indexes":
                return await VerifyAsync(indexes);
            case "expiry":
                var status = await expiry.GetStatusAsync();
                var counts = status.Expiries.Select(static one => $"{one.StateName}:{one.Overdue}/{one.Total}").Order();
                return $"{(status.IsPaused ? "paused" : "running")},{string.Join(',', counts)}";
            case "resume":
                await expiry.ResumeAsync();
                return owner;
            case "republish":
                await grains.GetGrain<IRedeemer>(owner).AcceptAllAsync();
                foreach (var letter in await LettersAsync(streams, owner).ToListAsync())
                {
                    await streams.RepublishDeadLetterAsync(letter.Id);
                }

                return owner;
            default:
                throw new ArgumentException($"There is no verb {verb}.", nameof(verb));
        }
    }

    /// <summary>Issues a voucher. After a failure it must be issued again.</summary>
    public static Task IssueAsync(IGrainFactory grains, string owner, int number, DateTimeOffset soon) =>
        grains.GetGrain<IVoucher>($"{owner}.{number}").IssueAsync(new(owner, number), number % 2 == 1 ? soon : Distant);

    private static int NumberOf(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    // The vouchers that a query returns in their place, the offers, the accepted events and the dead letters.
    private static async Task<string> DescribeAsync(IServiceProvider services, string owner)
    {
        var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
        var found = await catalog.Query(ByOwner).Equal(owner).ToAsyncEnumerable().ToListAsync();
        var inPlace = found.Where((item, index) => item.State.Number == found.Count - index).Count();
        var offers = await catalog
            .ReadAllAsync(RaftReadOptions.Linearizable, default)
            .CountAsync(record => record.StateName == "offer" && $"{record.GrainId.Key}".Split('.')[0] == owner);
        var accepted = await services.GetRequiredService<IGrainFactory>().GetGrain<IRedeemer>(owner).CountAsync();
        var letters = LettersAsync(services.GetRequiredKeyedService<IRaftStreamManagement>(Provider), owner);
        return $"{inPlace}/{offers}/{accepted}/{await letters.CountAsync()}";
    }

    // The states that each index covers, and those whose stored entries differ from what this build computes.
    private static async Task<string> VerifyAsync(IRaftIndexManagement indexes)
    {
        var (byOwner, byTag) = (await indexes.VerifyAsync(ByOwner.Name, 1), await indexes.VerifyAsync(ByTag.Name, 1));
        return $"{byOwner.States}/{byTag.States}/{byOwner.WrongStates + byTag.WrongStates}";
    }

    private static IAsyncEnumerable<RaftFailedDelivery> LettersAsync(IRaftStreamManagement streams, string owner) =>
        streams.ListDeadLettersAsync().Where(letter => letter.Stream.GetKeyAsString() == owner);
}

internal interface IVoucher : IGrainWithStringKey
{
    Task IssueAsync(Voucher issued, DateTimeOffset validUntil);
}

internal interface IRedeemer : IGrainWithStringKey
{
    Task AcceptAllAsync();

    Task<int> CountAsync();
}

[GenerateSerializer, Alias("voucher")]
internal sealed record Voucher(string Owner, int Number);

[GenerateSerializer, Alias("offer")]
internal sealed record Offer(DateTimeOffset? ValidUntil);

[GenerateSerializer, Alias("redeemed")]
internal sealed class Redeemed
{
    [Id(0)]
    public HashSet<int> Numbers { get; } = [];

    [Id(1)]
    public bool AcceptsAll { get; set; }
}

[GrainType("voucher")]
internal sealed class VoucherGrain(
    [PersistentState("voucher", "raft")] IPersistentState<Voucher> voucher,
    [PersistentState("offer", "raft")] IPersistentState<Offer> offer,
    [RaftOutbox("voucher", "raft")] IRaftOutbox outbox
) : Grain, IVoucher
{
    public async Task IssueAsync(Voucher issued, DateTimeOffset validUntil)
    {
        // The state of an active grain does not expire.
        DeactivateOnIdle();
        if (!voucher.RecordExists)
        {
            (offer.State, voucher.State) = (new Offer(validUntil), issued);
            await offer.WriteStateAsync();
            var stream = this.GetStreamProvider(Vouchers.Provider).GetStream<int>(Vouchers.Namespace, issued.Owner);
            await outbox.WriteAsync(stream, issued.Number);
        }
    }
}

[GrainType("redeemer"), ImplicitStreamSubscription(Vouchers.Namespace)]
internal sealed class Redeemer([PersistentState("redeemed", "raft")] IPersistentState<Redeemed> redeemed)
    : Grain,
        IRedeemer,
        IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<int>().ResumeAsync(OnNumberAsync);

    public Task AcceptAllAsync()
    {
        redeemed.State.AcceptsAll = true;
        return redeemed.WriteStateAsync();
    }

    public Task<int> CountAsync() => Task.FromResult(redeemed.State.Numbers.Count);

    private Task OnNumberAsync(int number, StreamSequenceToken? token)
    {
        if (number % 5 == 0 && !redeemed.State.AcceptsAll)
        {
            throw new InvalidOperationException($"Voucher {number} is rejected.");
        }

        redeemed.State.Numbers.Add(number);
        return redeemed.WriteStateAsync();
    }
}
