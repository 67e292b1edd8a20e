using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Tests.Clustering;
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

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Keys_without_effect_are_named_and_those_that_have_arrived_are_not(bool isBound)
    {
        var configuration = Section(
            new()
            {
                ["Orleans:Raft:InitalSilos"] = "a,b",
                ["Orleans:Raft:HeartbeatTicks"] = "3",
                ["Orleans:Raft:ElectionTicks"] = "20",
            }
        );
        var lines = new LogLines();
        var services = new ServiceCollection()
            .AddSingleton(configuration)
            .AddLogging()
            .AddSingleton<ILoggerFactory>(lines);
        services.AddOptions<RaftOptions>();
        if (isBound)
        {
            services.Configure<RaftOptions>(configuration.GetSection("Orleans:Raft"));
        }

        using var provider = services.BuildServiceProvider();
        RaftSectionValidator.OfRaft(provider).ValidateConfiguration();
        var warnings = lines.Warnings.ToArray();
        Assert.Equal(isBound ? 1 : 2, warnings.Length);
        Assert.StartsWith("The configuration key Orleans:Raft:InitalSilos names no option", warnings[0]);
        Assert.Contains("InitialSilos", warnings[0].Split("Options are")[1], StringComparison.Ordinal);
        if (!isBound)
        {
            Assert.StartsWith("The configuration key Orleans:Raft:HeartbeatTicks is 3", warnings[1]);
        }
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
    public void A_null_that_turns_an_option_off_is_warned_of_and_one_that_is_the_default_is_not()
    {
        var configuration = Section(new() { ["Orleans:Raft:PreVote"] = null, ["Orleans:Raft:CompactionBytes"] = null });
        var lines = new LogLines();
        using var provider = new ServiceCollection()
            .AddSingleton(configuration)
            .AddLogging()
            .AddSingleton<ILoggerFactory>(lines)
            .Configure<RaftOptions>(configuration.GetSection("Orleans:Raft"))
            .BuildServiceProvider();
        RaftSectionValidator.OfRaft(provider).ValidateConfiguration();
        Assert.False(provider.GetRequiredService<IOptions<RaftOptions>>().Value.PreVote);
        Assert.Contains("sets RaftOptions.PreVote to False", Assert.Single(lines.Warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("true", null, true)]
    [InlineData("true", false, false)]
    [InlineData("false", true, true)]
    [InlineData(null, null, false)]
    public void The_setting_that_shuts_clients_out_applies_although_the_section_is_not_bound(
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

    private static IConfiguration Section(Dictionary<string, string?> values) =>
        new ConfigurationBuilder().AddInMemoryCollection(values).Build();
}
