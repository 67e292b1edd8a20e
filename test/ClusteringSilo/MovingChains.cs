using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Placement.Rebalancing;
using ReleaseSilo;

namespace ClusteringSilo;

/// <summary>
/// The grains of <see cref="Chain"/>, which have an outbox and a subscription, in a cluster whose activation rebalancer
/// and repartitioner migrate grains every few seconds.
/// </summary>
internal static class MovingChains
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(2);

    public static void AddTo(ISiloBuilder silo) =>
        silo.AddRaftStreams(Chain.Provider, static options => options.Groups = 1)
            .AddActivationRebalancer()
            .AddActivationRepartitioner()
            .Configure<ActivationRebalancerOptions>(static options =>
                (options.RebalancerDueTime, options.SessionCyclePeriod) = (Period, Period)
            )
            .Configure<ActivationRepartitionerOptions>(static options =>
                (options.MinRoundPeriod, options.MaxRoundPeriod, options.RecoveryPeriod) = (Period, 2 * Period, Period)
            );

    /// <summary>
    /// Answers <c>send KEY - NUMBER</c>, <c>chain KEY - -</c>, and <c>migrated - - -</c> with the number of grains that
    /// the present rebalancer has moved.
    /// </summary>
    public static async Task<string> AnswerAsync(IServiceProvider services, string verb, string key, string text)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        try
        {
            switch (verb)
            {
                case "send":
                    await grains.GetGrain<IRelay>(key).SendAsync(int.Parse(text, CultureInfo.InvariantCulture));
                    return $"done - {text}";
                case "chain":
                    return $"done - {await Chain.DescribeAsync(grains, key)}";
                default:
                    var report = await services.GetRequiredService<IActivationRebalancer>().GetRebalancingReport();
                    return $"done - {report.Statistics.Sum(static silo => (long)silo.AcquiredActivations)}";
            }
        }
        catch (Exception exception)
        {
            // A grain call may fail while silos come and go. The test asks again, and shows the last answer.
            return $"failed - {Uri.EscapeDataString($"{exception.GetType().Name}: {exception.Message}")}";
        }
    }
}

/// <summary>Sends from a grain, because the repartitioner counts only the calls between grains.</summary>
internal interface IRelay : IGrainWithStringKey
{
    Task SendAsync(int number);
}

internal sealed class Relay : Grain, IRelay
{
    public Task SendAsync(int number) => Chain.SendAsync(GrainFactory, this.GetPrimaryKeyString(), number);
}
