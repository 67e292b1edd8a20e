using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Wire;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Provider.Contract;

/// <summary>The contract on groups without Raft: formats, verdicts and the provider itself.</summary>
public class LocalGroupsContract(ITestOutputHelper output) : GrainStorageContract(output)
{
    private IGrainStorage? _storage;

    private protected virtual FakeRaftGroups Groups { get; } = new();

    protected virtual void Configure(RaftGrainStorageOptions options) { }

    /// <summary>Programs tell a conflict by these words where a client has no type for the exception.</summary>
    [Fact]
    public async Task The_message_of_a_conflict_ends_with_the_words_that_programs_look_for()
    {
        var (storage, grain) = (await StorageAsync(), NewGrain());
        await storage.WriteStateAsync("s", grain, new GrainState<Cart>(new Cart("first")));
        var conflict = await Assert.ThrowsAsync<InconsistentStateException>(() =>
            storage.WriteStateAsync("s", grain, new GrainState<Cart>(new Cart("second")))
        );
        Assert.EndsWith("Somebody else changed the state; read it again.", conflict.Message, StringComparison.Ordinal);
    }

    protected override Task<IGrainStorage> StorageAsync()
    {
        _storage ??= Groups.Services(Configure).GetRequiredKeyedService<IGrainStorage>("raft");
        return Task.FromResult(_storage);
    }
}

/// <summary>With clears that forget.</summary>
public sealed class LocalGroupsDeletingContract(ITestOutputHelper output) : LocalGroupsContract(output)
{
    protected override bool ClearRemovesTheRecord => true;

    protected override void Configure(RaftGrainStorageOptions options) => options.DeleteStateOnClear = true;
}

/// <summary>With another serializer and a single group.</summary>
public sealed class LocalGroupsJsonContract(ITestOutputHelper output) : LocalGroupsContract(output)
{
    protected override void Configure(RaftGrainStorageOptions options)
    {
        options.Groups = 1;
        options.GrainStorageSerializer = new SystemTextJsonGrainStorageSerializer(
            Options.Create(new SystemTextJsonGrainStorageSerializerOptions())
        );
    }
}

/// <summary>In a family as this release creates it.</summary>
public sealed class LocalGroupsByGrainContract(ITestOutputHelper output) : LocalGroupsContract(output)
{
    private protected override FakeRaftGroups Groups { get; } = new() { SlotRule = SlotRule.Grain };
}
