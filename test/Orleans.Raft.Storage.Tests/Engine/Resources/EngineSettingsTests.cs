using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>Where the engine's options come from.</summary>
public sealed class EngineSettingsTests
{
    [Theory]
    [InlineData(1, 64)]
    [InlineData(2, 128)]
    [InlineData(32, 256)]
    public void The_default_rate_of_compactions_does_not_grow_with_every_processor(int processors, long mebibytes) =>
        Assert.Equal(mebibytes << 20, CompactionRate.DefaultFor(processors));

    [Fact]
    public void The_engine_reads_its_section_and_code_takes_precedence()
    {
        using var services = Build(("StateCompactionBytesPerSecond", "1048576"), ("ReserveBytes", "1"));
        var options = services.GetRequiredService<IOptions<RaftEngineOptions>>().Value;
        Assert.Equal((1 << 20, 2), (options.StateCompactionBytesPerSecond, options.ReserveBytes));
        Assert.Null(options.Segment.Chosen);
    }

    [Fact]
    public void A_time_that_would_be_read_as_days_is_refused_at_the_start()
    {
        using var services = Build(("IdleMark", "50"));
        var refusal = Assert.Throws<OrleansConfigurationException>(
            services.GetRequiredService<IConfigurationValidator>().ValidateConfiguration
        );
        Assert.Contains("Orleans:Raft:Engine:IdleMark", refusal.Message, StringComparison.Ordinal);
    }

    private static ServiceProvider Build(params (string Key, string Value)[] settings) =>
        new ServiceCollection()
            .AddLogging()
            .AddSingleton<IConfiguration>(
                new ConfigurationBuilder()
                    .AddInMemoryCollection(
                        settings.ToDictionary(
                            static one => $"Orleans:Raft:Engine:{one.Key}",
                            static string? (one) => one.Value
                        )
                    )
                    .Build()
            )
            .AddRaftEngine(static engine => engine.ReserveBytes = 2)
            .BuildServiceProvider();
}
