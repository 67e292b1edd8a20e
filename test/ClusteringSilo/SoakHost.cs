using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft;

namespace ClusteringSilo;

/// <summary>
/// A silo that is configured by a settings file alone: <c>soak FILE</c>. It answers lines as <see cref="ProviderHost"/>
/// does, and these questions, none of which changes the cluster: <c>strong SILO,…</c> (all groups are at full strength
/// on these silos), <c>equal</c> (the replicas of each group agree) and <c>removable SILO</c>. If the answer is no, its
/// text says why, escaped as in a URL.
/// </summary>
internal static class SoakHost
{
    private const int Copies = 3;

    public static async Task RunAsync(string settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddJsonFile(settings, optional: false, reloadOnChange: true);
        builder
            .Logging.AddConfiguration(builder.Configuration.GetSection("Logging"))
            .AddSimpleConsole(static console =>
                (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff ")
            );
        builder.UseOrleans(silo => SiloHost.SayNameToCables(silo, builder.Configuration["Orleans:Name"]!));
        builder.Services.Configure<ClusterMembershipOptions>(builder.Configuration.GetSection("Membership"));
        using var host = builder.Build();
        await host.StartAsync();
        var management = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        var serving = Task.Run(() => ProviderHost.ServeAsync(host.Services, words => words[1] switch
                {
                    "strong" => AnswerAsync(WhyNotStrongAsync(management, words[2].Split(','))),
                    "equal" => AnswerAsync(WhyNotEqualAsync(management)),
                    "removable" => AnswerAsync(WhyNotAsync(management.CheckRemovableAsync(words[2]))),
                    _ => null,
                }));

        // The silo may stop by itself, and its supervisor starts it again only if the process ends.
        var stopped = host.WaitForShutdownAsync();
        await await Task.WhenAny(serving, stopped);
        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        await stopped;
    }

    private static async Task<string> AnswerAsync(Task<string?> whyNot)
    {
        try
        {
            return await whyNot is { } reason ? $"failed - {Uri.EscapeDataString(reason)}" : "done - -";
        }
        catch (Exception exception)
        {
            // A grain call may fail while silos come and go. The test asks again, and shows the last answer.
            return $"failed - {Uri.EscapeDataString($"{exception.GetType().Name}: {exception.Message}")}";
        }
    }

    private static async Task<string?> WhyNotStrongAsync(IRaftManagementGrain management, string[] silos)
    {
        var groups = await management.GetGroupsAsync();
        foreach (var group in groups)
        {
            if (
                !group.IsWhole
                || group.Replicas.Length < Copies
                || group.Replicas.Any(replica => !silos.Contains(replica.Silo))
            )
            {
                return group.Describe();
            }
        }

        var plan = await management.GetPlanAsync();
        if (!plan.IsAtRest)
        {
            return plan.ToString();
        }

        foreach (var silo in silos)
        {
            if (!groups.Any(group => group.Replicas.Any(replica => replica.Silo == silo)))
            {
                return $"{silo} has no replica";
            }

            // This covers the voters, too: all of them work if any one may stop.
            if (await WhyNotAsync(management.CheckCanStopAsync(silo)) is { } reason)
            {
                return reason;
            }
        }

        return null;
    }

    private static async Task<string?> WhyNotEqualAsync(IRaftManagementGrain management)
    {
        foreach (var group in await management.GetGroupsAsync())
        {
            var checksums = await management.GetChecksumsAsync(group.Name, group.Index);
            if (
                checksums.Length < Copies
                || checksums.Any(one => one.Sha256 is null || one.Sha256 != checksums[0].Sha256)
            )
            {
                return $"{group.Name}/{group.Index}: {string.Join(", ", checksums)}";
            }
        }

        return null;
    }

    private static async Task<string?> WhyNotAsync(Task<RaftSiloCheck> check) =>
        await check is { IsSafe: false } failed ? failed.Description : null;
}
