using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;
using Account = Orleans.Raft.Storage.Tests.Provider.StateComparisonTests.Account;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Copies from and to another kind of grain storage lose nothing, or say what they would lose.</summary>
public sealed class StateCopierTests
{
    private const string Credit = "Orleans.Raft.Storage.Tests.Provider.StateComparisonTests.Account.Credit";

    private static readonly GrainId Alice = GrainId.Create("cart", "alice");
    private static readonly GrainId Bob = GrainId.Create("cart", "bob");

    private readonly FakeRaftGroups _groups = new();
    private readonly FakeBacking _other = new();

    [Fact]
    public async Task A_state_that_would_lose_a_member_is_imported_only_if_that_is_declared_transient()
    {
        await _other.WriteStateAsync("s", Alice, new GrainState<Account>(new() { Credit = 99.5m, Lines = [new(1)] }));
        await using var strict = _groups.Services();
        var error = await Assert.ThrowsAsync<RaftException>(() => ImportAsync<Account>(strict, Alice));
        Assert.Contains($"'s' of grain {Alice} was not imported", error.Message, StringComparison.Ordinal);
        Assert.Contains($"would lose or change {Credit}.", error.Message, StringComparison.Ordinal);
        Assert.Empty(await Catalog(strict).ExportAsync().ToListAsync());

        await using var declaring = _groups.Services(static options => options.TransientMembers.Add(Credit));
        Assert.Equal(new RaftImportProgress(1, 1, 0, 0), await ImportAsync<Account>(declaring, Alice));
        Assert.Single((await Catalog(declaring).ExportAsync().SingleAsync()).GetState<Account>()!.Lines);
    }

    [Fact]
    public async Task A_missing_codec_is_reported_with_the_state_and_the_remedy()
    {
        await _other.WriteStateAsync("s", Alice, new GrainState<Plain>(new()));
        await using var services = _groups.Services();
        var error = await Assert.ThrowsAsync<CodecNotFoundException>(() => ImportAsync<Plain>(services, Alice));
        Assert.Contains($"State 's' of grain {Alice}", error.Message, StringComparison.Ordinal);
        Assert.Contains($"Put [GenerateSerializer] on {typeof(Plain)}", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_export_that_is_interrupted_and_repeated_leaves_the_target_with_the_writes_and_the_clears()
    {
        await using var services = await ImportBothAsync();
        var (storage, state) = (services.GetRequiredKeyedService<IGrainStorage>("raft"), new GrainState<Cart>());
        await storage.ReadStateAsync("s", Bob, state);
        await storage.ClearStateAsync("s", Bob, state);
        await storage.WriteStateAsync("s", GrainId.Create("other", "bob"), new GrainState<Cart>(new("not exported")));

        _other.Failures = 1;
        await Assert.ThrowsAsync<IOException>(() => ExportAsync(services, "s", Alice, Bob));
        Assert.Equal(new RaftImportProgress(2, 1, 0, 0) { Cleared = 1 }, await ExportAsync(services, "s", Alice, Bob));
        Assert.Equal([Alice], _other.Rows.Keys);
    }

    [Fact]
    public async Task An_export_clears_a_state_that_was_never_imported_only_on_request()
    {
        await using var services = await ImportBothAsync();
        var carol = GrainId.Create(Alice.Type, IdSpan.Create("carol"));
        await _other.WriteStateAsync("s", carol, new GrainState<Cart>(new("the only copy")));
        var error = await Assert.ThrowsAsync<RaftException>(() => ExportAsync(services, "s", Alice, carol));
        Assert.Contains($"{carol}", error.Message, StringComparison.Ordinal);
        Assert.Contains(carol, _other.Rows.Keys);

        await Catalog(services)
            .ExportToAsync<Cart>(_other, Alice.Type, "s", new[] { carol }.ToAsyncEnumerable(), clearUntraced: true);
        Assert.DoesNotContain(carol, _other.Rows.Keys);
    }

    [Fact]
    public async Task An_export_with_a_wrong_name_or_a_grain_of_another_type_clears_nothing()
    {
        await using var services = await ImportBothAsync();
        var stranger = GrainId.Create("other", "bob");
        await _other.WriteStateAsync("s", stranger, new GrainState<Cart>(new("theirs")));
        await Assert.ThrowsAsync<ArgumentException>(() => ExportAsync(services, "S", Alice, Bob));
        await Assert.ThrowsAsync<ArgumentException>(() => ExportAsync(services, "s", stranger));
        Assert.Equal(3, _other.Rows.Count);
    }

    private static IRaftStorageCatalog Catalog(IServiceProvider services) =>
        services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");

    private async Task<ServiceProvider> ImportBothAsync()
    {
        await _other.WriteStateAsync("s", Alice, new GrainState<Cart>(new("hers")));
        await _other.WriteStateAsync("s", Bob, new GrainState<Cart>(new("his")));
        var services = _groups.Services();
        await ImportAsync<Cart>(services, Alice, Bob);
        return services;
    }

    private Task<RaftImportProgress> ImportAsync<T>(IServiceProvider services, params GrainId[] grains) =>
        Catalog(services).ImportAsync<T>(_other, "s", grains.ToAsyncEnumerable());

    private Task<RaftImportProgress> ExportAsync(IServiceProvider services, string name, params GrainId[] imported) =>
        Catalog(services).ExportToAsync<Cart>(_other, Alice.Type, name, imported.ToAsyncEnumerable());

    private sealed class Plain;
}
