using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Tests.Cluster;

public sealed class SettingsReloaderTests
{
    [Theory]
    [InlineData("0")]
    [InlineData("no number")]
    public void A_mistake_is_reported_once_and_the_last_valid_settings_remain_until_it_is_corrected(string mistake)
    {
        var configuration = new ConfigurationBuilder().AddInMemoryCollection().Build();
        using var services = new ServiceCollection().Configure<RaftOptions>(configuration).BuildServiceProvider();
        var moves = new Moves(services);
        Assert.Equal([5, 6, 6, 6, 7], [moves.Read(), Reload("6"), Reload(mistake), moves.Read(), Reload("7")]);
        Assert.Single(moves.Rejections);

        int Reload(string value)
        {
            configuration[nameof(RaftOptions.MovesPerSilo)] = value;
            configuration.Reload();
            return moves.Read();
        }
    }

    private sealed class Moves(IServiceProvider services) : SettingsReloader<RaftOptions, int>(5, services)
    {
        public List<string> Rejections { get; } = [];

        protected override int Accept(RaftOptions options, int former) =>
            options.MovesPerSilo > 0 ? options.MovesPerSilo : throw new InvalidOperationException("Too few moves.");

        protected override void OnRejected(string reason) => Rejections.Add(reason);
    }
}
