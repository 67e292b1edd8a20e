using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;

namespace RigApplication;

/// <summary>A short-lived grain, which is in an index of open work and has a reminder until it is closed.</summary>
public interface ITicketGrain : IGrainWithIntegerKey
{
    Task OpenAsync();

    Task CloseAsync();

    /// <summary>Queries the oldest open ticket of all.</summary>
    Task<bool> FindOldestAsync();
}

internal sealed class TicketGrain([PersistentState("ticket", WorkStore.Raft)] IPersistentState<WorkState> state)
    : Grain,
        ITicketGrain,
        IRemindable
{
    /// <summary>The setting with which silos declare the index.</summary>
    public const string Setting = "Work:Tickets";

    public static RaftIndex<WorkState> Open { get; } =
        RaftIndex.For<TicketGrain, WorkState>("ticket").On("open", static ticket => ticket.Times);

    /// <summary>
    /// Imports tickets of 200 bytes whose index keys have no order, and returns how many were written.
    /// </summary>
    public static async Task<long> ImportAsync(IServiceProvider services, int first, int count)
    {
        var rows = AsyncEnumerable
            .Range(first, count)
            .Select(static number =>
            {
                var ticket = new WorkState { Times = Random.Shared.Next(), Bytes = new byte[190] };
                Random.Shared.NextBytes(ticket.Bytes);
                return (
                    GrainId.Create(GrainType.Create("ticket"), GrainIdKeyExtensions.CreateIntegerKey(number)),
                    ticket
                );
            });
        var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>(WorkStore.Raft);
        return (await catalog.ImportAsync("ticket", rows)).Written;
    }

    public async Task OpenAsync()
    {
        state.State.Times = (int)this.GetPrimaryKeyLong();
        Random.Shared.NextBytes(state.State.Bytes = new byte[1000]);
        await state.WriteStateAsync();
        await this.RegisterOrUpdateReminder("overdue", TimeSpan.FromDays(1), TimeSpan.FromDays(1));
    }

    public async Task CloseAsync()
    {
        await state.ClearStateAsync();
        if (await this.GetReminder("overdue") is { } reminder)
        {
            await this.UnregisterReminder(reminder);
        }

        DeactivateOnIdle();
    }

    public async Task<bool> FindOldestAsync() =>
        await ServiceProvider
            .GetRequiredKeyedService<IRaftStorageCatalog>(WorkStore.Raft)
            .Query(Open)
            .FirstOrDefaultAsync()
            is not null;

    public Task ReceiveReminder(string reminderName, TickStatus status) => CloseAsync();
}
