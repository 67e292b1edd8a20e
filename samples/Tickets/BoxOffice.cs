using Orleans.Raft;

namespace Tickets;

public static class BoxOffice
{
    public static readonly RaftIndex<Seat> ByOwner = RaftIndex
        .For<ISeat, Seat>("seat")
        .On("by-owner", seat => seat.Owner)
        .Include("cents", seat => seat.Cents);

    public static ISiloBuilder AddBoxOffice(this ISiloBuilder silo) =>
        silo.UseTransactions()
            .AddRaftGrainStorageAsDefault(storage =>
            {
                storage.Indexes.Add(ByOwner);
                storage.OpenToClients(ByOwner);
            });
}
