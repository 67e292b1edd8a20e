using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>When a silo may start with an empty directory (docs/safety/history.md#empty-directories).</summary>
public sealed class DataDirectoryRulesTests : IDisposable
{
    private readonly TemporaryDirectory _root = new();

    public void Dispose() => _root.Dispose();

    [Fact]
    public async Task A_deployed_silo_opens_the_default_directory_and_creates_it_only_as_a_worker()
    {
        var rules = Rules("s1") with { IsDevelopment = false };
        Assert.Matches("Orleans__Raft__DataDirectory.*InMemory", rules.FindRefusal());
        Assert.Null(Rules("s1").FindRefusal());
        Assert.Null((rules with { KeepsData = false }).FindRefusal());
        Assert.Null((rules with { Configured = "volume" }).FindRefusal());

        await CreateAsync("raft-data/s1/clustering", "s1");
        Assert.NotNull(rules.FindRefusal());
        Assert.Null((rules with { StoreFolder = "clustering" }).FindRefusal());

        await CreateAsync("raft-data/s1", "s1");
        Assert.Null(rules.FindRefusal());
    }

    [Fact]
    public async Task A_new_directory_is_refused_if_the_service_or_the_name_changes_with_it()
    {
        await CreateAsync("raft-data/s1", "s1");
        var rules = Rules("s1", "volume/data");
        Assert.Matches("(?s)Move it.*service shop", (rules with { ServiceId = "another" }).FindRefusal());
        Assert.Contains("name it s1 again", (rules with { Silo = "s2" }).FindRefusal(), StringComparison.Ordinal);
        Assert.Null((rules with { Silo = "s2", ServiceId = "another" }).FindRefusal());
    }

    [Theory]
    [InlineData("raft-data/s1")]
    [InlineData("\"/volume/data\"")]
    [InlineData("volume/${NAME}")]
    public async Task An_empty_directory_is_refused_while_the_silos_data_is_where_it_was_before(string before)
    {
        await CreateAsync(before, "s1");
        var rules = Rules("s1", "volume/data");
        Assert.Contains(
            $"is in {Path.GetFullPath(before, _root.Path)}.",
            rules.FindRefusal(),
            StringComparison.Ordinal
        );
        Assert.Null((rules with { Silo = "s2", Listed = ["s1", "s2"] }).FindRefusal());

        await CreateAsync("volume/data", "s1");
        Assert.Null(rules.FindRefusal());
    }

    [Theory]
    [InlineData(null)]
    [InlineData("raft-data/new")]
    public async Task A_new_name_is_refused_beside_data_that_no_silo_uses_until_its_folder_is_created(
        string? configured
    )
    {
        var rules = Rules("new", configured);
        await using (await OpenAsync("raft-data/old", "old"))
        {
            Assert.Null(rules.FindRefusal());
        }

        Assert.Contains("name it old again", rules.FindRefusal(), StringComparison.Ordinal);
        Assert.Null((rules with { Listed = ["OLD", "new"] }).FindRefusal());
        Assert.Null((rules with { KeepsData = false }).FindRefusal());

        Directory.CreateDirectory(Path.Combine(_root.Path, "raft-data", "new"));
        Assert.Null(rules.FindRefusal());
    }

    [Fact]
    public async Task A_silo_with_a_damaged_directory_has_data_and_a_key_does_not_put_it_in_memory()
    {
        var rules = Rules("s1", "volume");
        Assert.Null(rules.FindUnusedData("InMemory"));
        await CreateAsync("raft-data/s1", "s1");
        await CreateAsync("volume", "s1");
        File.Delete(Path.Combine(_root.Path, "volume", "identity"));
        Assert.Null(rules.FindRefusal());
        Assert.StartsWith("InMemory is true", rules.FindUnusedData("InMemory"), StringComparison.Ordinal);
    }

    private DataDirectoryRules Rules(string silo, string? configured = null) =>
        new(silo, "shop", configured) { WorkingDirectory = _root.Path, IsDevelopment = true };

    private async Task CreateAsync(string folder, string silo) => await (await OpenAsync(folder, silo)).DisposeAsync();

    private ValueTask<ILogStore> OpenAsync(string folder, string silo) =>
        new StorageEngine(new RaftEngineOptions()).OpenAsync(
            new LogStoreSettings(Path.Combine(_root.Path, folder), "shop", silo),
            CancellationToken.None
        );
}
