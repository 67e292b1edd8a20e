using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

public sealed class RaftOptionsSectionTests
{
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public void Lists_in_the_configuration_are_read_once_however_many_providers_it_adds(
        bool isBoundByTheSiloItself,
        bool isOneText
    )
    {
        var configuration = new ConfigurationBuilder()
            .AddInMemoryCollection(
                isOneText
                    ? new Dictionary<string, string?> { ["Orleans:Raft:InitialSilos"] = "s1,s2" }
                    : new Dictionary<string, string?>
                    {
                        ["Orleans:Raft:InitialSilos:0"] = "s1",
                        ["Orleans:Raft:InitialSilos:1"] = "s2",
                    }
            )
            .Build();
        var services = new ServiceCollection().AddSingleton<IConfiguration>(configuration).AddOptions();
        services.BindRaftOptions();
        services.BindRaftOptions();
        if (isBoundByTheSiloItself)
        {
            services.Configure<RaftOptions>(configuration.GetSection("Orleans:Raft"));
        }

        using var provider = services.BuildServiceProvider();
        Assert.Equal(["s1", "s2"], provider.GetRequiredService<IOptions<RaftOptions>>().Value.InitialSilos);
    }

    [Fact]
    public void The_whole_section_is_read_where_providers_are_added_in_code_and_code_overrides_it()
    {
        var configuration = Section(
            new()
            {
                ["Orleans:Raft:DataDirectory"] = "/volume",
                ["Orleans:Raft:HoldUpgrade"] = "true",
                ["Orleans:Raft:Zone"] = "a",
                ["Orleans:Raft:InitialSilos:0"] = "s1",
            }
        );
        using var provider = new ServiceCollection()
            .AddSingleton(configuration)
            .Configure<RaftOptions>(configuration.GetSection("Another"))
            .Configure<RaftOptions>(static raft => raft.Zone = "b")
            .AddRaft(static raft => raft.InitialSilos.Add("s2"))
            .BuildServiceProvider();
        var options = provider.GetRequiredService<IOptions<RaftOptions>>().Value;
        Assert.Equal(
            ("/volume", true, "b", "s2"),
            (options.DataDirectory, options.HoldUpgrade, options.Zone, options.InitialSilosText)
        );
    }

    [Theory]
    [InlineData("InitalSilos", "Did you mean Orleans:Raft:InitialSilos?")]
    [InlineData("datadir", "Did you mean Orleans:Raft:DataDirectory?")]
    [InlineData("Backups:Directory", "Did you mean Orleans:Raft:Backup?")]
    [InlineData("Secret", "Did you mean Orleans:Clustering:Secret?")]
    [InlineData("SiloName", "Did you mean Orleans:Name?")]
    [InlineData("Colour", "The options of that section are InitialSilos, ")]
    [InlineData("zone", null)]
    [InlineData("//", null)]
    public void An_unknown_key_is_recorded_with_its_likely_meaning_and_without_its_value(string key, string? advice)
    {
        using var provider = Validated(new() { [$"Orleans:Raft:{key}"] = "hidden" });
        var refusal = provider.GetRequiredService<MistypedSettings>().KeyRefusal;
        Assert.Equal(advice is null, refusal is null);
        Assert.Contains(advice ?? "", refusal ?? "", StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", refusal ?? "", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("10", true)]
    [InlineData("0.5", true)]
    [InlineData("0", false)]
    [InlineData("00:00:10", false)]
    public void A_time_that_is_a_plain_number_is_refused_since_it_would_be_days(string text, bool isRefused)
    {
        var configuration = Section(new() { ["Orleans:Raft:ReplacementDelay"] = text });
        using var provider = new ServiceCollection()
            .AddSingleton(configuration)
            .AddLogging()
            .Configure<RaftOptions>(configuration.GetSection("Orleans:Raft"))
            .BuildServiceProvider();
        var refused = Record.Exception(RaftSectionValidator.OfRaft(provider).ValidateConfiguration);
        Assert.Equal(isRefused, refused is OrleansConfigurationException);
        Assert.Equal(
            isRefused,
            refused?.Message.Contains($"ReplacementDelay is '{text}'", StringComparison.Ordinal) ?? false
        );
    }

    [Fact]
    public void A_null_leaves_the_default_in_force_and_is_recorded_unless_it_is_the_default()
    {
        using var provider = Validated(
            new() { ["Orleans:Raft:PreVote"] = null, ["Orleans:Raft:CompactionBytes"] = null }
        );
        Assert.True(provider.GetRequiredService<IOptions<RaftOptions>>().Value.PreVote);
        var mistyped = provider.GetRequiredService<MistypedSettings>();
        Assert.Single(mistyped.Find());
        Assert.StartsWith("Orleans:Raft:PreVote is null.", mistyped.KeyRefusal, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("true", null, true)]
    [InlineData("true", false, false)]
    [InlineData("false", true, true)]
    [InlineData(null, null, false)]
    [InlineData("1", null, false)]
    public void The_setting_that_shuts_clients_out_applies_unless_code_overrides_it(
        string? setting,
        bool? inCode,
        bool isAllowed
    )
    {
        using var provider = new ServiceCollection()
            .AddSingleton(Section(new() { ["Orleans:Raft:AllowClientManagement"] = setting }))
            .AddRaft(raft => raft.AllowClientManagement = inCode ?? raft.AllowClientManagement)
            .BuildServiceProvider();
        Assert.Equal(isAllowed, provider.GetRequiredService<IOptions<RaftOptions>>().Value.AllowClientManagement);
    }

    private static ServiceProvider Validated(Dictionary<string, string?> values)
    {
        var provider = new ServiceCollection()
            .AddSingleton(Section(values))
            .AddLogging()
            .AddRaft()
            .BuildServiceProvider();
        RaftSectionValidator.OfRaft(provider).ValidateConfiguration();
        return provider;
    }

    private static IConfiguration Section(Dictionary<string, string?> values) =>
        new ConfigurationBuilder().AddInMemoryCollection(values).Build();
}
