using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

public sealed class JsonTransactionTests
{
    [Theory]
    [InlineData(typeof(JsonGrainStorageSerializer))]
    [InlineData(typeof(SystemTextJsonGrainStorageSerializer))]
    public async Task A_prepared_state_is_read_with_the_manager_of_its_transaction(Type serializer)
    {
        await using var test = await RaftTestCluster.StartAsync(1, silo =>
            silo.UseSystemTextJsonGrainStorageSerializer()
                .AddRaftGrainStorage("prepared", static options => options.Groups = 1)
                .Services.AddKeyedSingleton(typeof(IGrainStorageSerializer), "prepared", serializer)
        );
        var grain = (GrainReference)test.Client.GetGrain<IPlainGrain>("p");
        var manager = new ParticipantId("balance", grain, ParticipantId.Role.Manager);
        var storage = test.Services.GetRequiredKeyedService<IGrainStorage>("prepared");
        var record = new TransactionalStateRecord<EventTally>
        {
            PendingStates = [new PendingTransactionState<EventTally> { TransactionManager = manager, State = new() }],
        };

        await storage.WriteStateAsync(
            "balance",
            grain.GrainId,
            new GrainState<TransactionalStateRecord<EventTally>>(record)
        );

        var read = new GrainState<TransactionalStateRecord<EventTally>>();
        await storage.ReadStateAsync("balance", grain.GrainId, read);
        var found = read.State!.PendingStates[0].TransactionManager;
        Assert.Equal(
            ("balance", grain.GrainId, manager.SupportedRoles),
            (found.Name, found.Reference.GrainId, found.SupportedRoles)
        );
    }
}
