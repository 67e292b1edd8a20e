using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Successive releases of one silo, which differ in the backing storage of a provider.</summary>
public sealed class BackingSettingsTests : IAsyncLifetime
{
    private const string Provider = "raft";

    private readonly TemporaryDirectory _directory = new();
    private readonly LocalSilos _silos = new(1);
    private readonly FakeBacking _database = new();
    private readonly FakeBacking _empty = new();

    private IGrainStorage Storage => _silos[0].GetRequiredKeyedService<IGrainStorage>(Provider);

    private GenerationRows? Rows =>
        _silos[0].GetRequiredService<IFeatureHost>().TryFind(new(Provider, 0), out var group)
            ? group.Replica?.Place?.Rows
            : null;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _silos.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task A_release_that_would_not_find_the_payloads_is_refused_and_changes_nothing()
    {
        await StartAsync(null, _empty);
        await WriteAsync("embedded");
        await StartAsync("database", _database);
        await WriteAsync("backed");
        await UntilBackedAsync(true);
        await UntilRecordedAsync("database");

        await AssertRefusedAsync(null, "is not set, so they could not be read. Set it to 'database' again");
        await AssertRefusedAsync("other", "Set it to 'database' again, or connect 'other'");
        await StartAsync("renamed", _database);
        await UntilRecordedAsync("renamed");

        // Release 0.5.0 has recorded no name.
        await Rows!.SetMetadataAsync(BackingCheck.NameKey, null);
        await AssertRefusedAsync(null, "the storage that the previous release has used");
        await AssertRefusedAsync("other", "run the previous release on this silo");
        await StartAsync("database", _database);
        Assert.Equal("embedded", (await ReadAsync("embedded")).State!.Text);
        Assert.Equal("backed", (await ReadAsync("backed")).State!.Text);
        Assert.Equal(0, _empty.Asked);
    }

    [Fact]
    public async Task A_storage_that_has_lost_its_rows_and_a_provider_without_states_are_not_refused()
    {
        await StartAsync("database", _database);
        var state = await WriteAsync("backed");
        await UntilBackedAsync(true);
        await UntilRecordedAsync("database");
        await StartAsync("database", _empty);
        await Storage.ClearStateAsync("s", GrainId.Create("cart", "backed"), state);
        await UntilBackedAsync(false);
        await StartAsync("other", _empty);
        await StartAsync(null, _empty);
        Assert.False((await ReadAsync("backed")).RecordExists);
    }

    private async Task<GrainState<Cart>> WriteAsync(string key)
    {
        var state = new GrainState<Cart>(new(key));
        await Storage.WriteStateAsync("s", GrainId.Create("cart", key), state);
        return state;
    }

    private async Task<GrainState<Cart>> ReadAsync(string key)
    {
        var state = new GrainState<Cart>();
        await Storage.ReadStateAsync("s", GrainId.Create("cart", key), state);
        return state;
    }

    // A write is answered before its row is stored.
    private Task UntilBackedAsync(bool isAnyBacked) =>
        Until.TrueAsync(
            () =>
                RecordRow.Scan(Rows!, RecordRow.KeyOf(default)).Any(static row => RecordRow.LacksPayload(row.Value))
                == isAnyBacked,
            () => "The last change has not reached the rows."
        );

    private Task UntilRecordedAsync(string name) =>
        Until.TrueAsync(
            () => Encoding.UTF8.GetString(Rows?.GetMetadata(BackingCheck.NameKey) ?? []) == name,
            () => $"The replica has not recorded '{name}'."
        );

    private async Task AssertRefusedAsync(string? backing, string remedy)
    {
        var error = await Assert.ThrowsAsync<OrleansConfigurationException>(() => StartAsync(backing, _empty));
        Assert.Contains(remedy, error.Message, StringComparison.Ordinal);
    }

    private async Task StartAsync(string? backing, FakeBacking database)
    {
        await _silos.StopAsync(0);

        // Orleans does not close the port of a silo whose start has failed.
        _silos.MoveAll();
        await _silos.StartAsync([0], (silo, _) =>
        {
            silo.Services.AddKeyedSingleton<IGrainStorage>(backing ?? "unused", database);
            silo.AddRaft(raft => raft.DataDirectory = _directory.Path);
            silo.AddRaftGrainStorage(Provider, options =>
            {
                options.Groups = 1;
                options.BackingStorageName = backing;
            });
        });
    }
}
