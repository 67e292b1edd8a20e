using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Raft;
using Orleans.Streams;
using Orleans.Transactions.Abstractions;

namespace Tickets;

[GenerateSerializer]
internal sealed class User
{
    [Id(0)]
    public string? Email { get; set; }

    [Id(1)]
    public int Cents { get; set; }
}

[GenerateSerializer]
internal sealed class Seat
{
    [Id(0)]
    public string? Order { get; set; }
}

[GenerateSerializer]
internal sealed class Order
{
    [Id(0)]
    public string? User { get; set; }

    [Id(1)]
    public int Seat { get; set; }
}

internal interface IUser : IGrainWithStringKey
{
    [Transaction(TransactionOption.Create)]
    Task SignUp(string email, int cents);

    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int> Pay(int cents);

    Task<int[]> ListSeats();
}

internal interface ISeat : IGrainWithIntegerKey
{
    [Transaction(TransactionOption.Join)]
    Task Take(string order);
}

/// <summary>The caller chooses the key, so it can repeat a purchase whose outcome it does not know.</summary>
internal interface IOrder : IGrainWithStringKey
{
    [Transaction(TransactionOption.Create), UseExclusiveLock]
    Task Buy(string user, int seat, int cents);
}

[Reentrant]
internal sealed class UserGrain(
    [TransactionalState("user", "raft")] ITransactionalState<User> state,
    [FromKeyedServices("raft")] IRaftStorageCatalog catalog
) : Grain, IUser
{
    public static readonly RaftIndex<User> ByEmail = RaftIndex
        .For<UserGrain, User>("user")
        .On("email", user => user.Email)
        .IgnoreCase()
        .Unique();

    public Task SignUp(string email, int cents) =>
        state.PerformUpdate(user =>
        {
            user.Cents += user.Email is null ? cents : 0;
            user.Email = email;
        });

    public Task<int> Pay(int cents) =>
        state.PerformUpdate(user =>
            user.Cents >= cents
                ? user.Cents -= cents
                : throw new InvalidOperationException("The wallet has too little.")
        );

    public async Task<int[]> ListSeats() =>
        await catalog
            .Query(OrderGrain.ByUser)
            .Equal(this.GetPrimaryKeyString())
            .ToAsyncEnumerable()
            .Select(order => order.State.Seat)
            .ToArrayAsync();
}

[Reentrant]
internal sealed class SeatGrain([TransactionalState("seat", "raft")] ITransactionalState<Seat> state) : Grain, ISeat
{
    public Task Take(string order) =>
        state.PerformUpdate(seat =>
            seat.Order = seat.Order is null ? order : throw new InvalidOperationException("The seat is taken.")
        );
}

[Reentrant]
internal sealed class OrderGrain(
    [TransactionalState("order", "raft")] ITransactionalState<Order> state,
    [RaftOutbox("order", "raft")] IRaftOutbox outbox
) : Grain, IOrder
{
    public static readonly RaftIndex<Order> ByUser = RaftIndex
        .For<OrderGrain, Order>("order")
        .On("by-user", order => order.User)
        .ThenBy(order => order.Seat);

    // All purchases lock their grains in this order, so none is aborted for a deadlock.
    public async Task Buy(string user, int seat, int cents)
    {
        if (await state.PerformRead(order => order.User is null))
        {
            await state.PerformUpdate(order =>
            {
                order.User = user;
                order.Seat = seat;
            });
            await GrainFactory.GetGrain<IUser>(user).Pay(cents);
            await GrainFactory.GetGrain<ISeat>(seat).Take(this.GetPrimaryKeyString());
            outbox.Add(this.GetStreamProvider("events").GetStream<int>("sold", "all"), seat);
        }
    }
}
