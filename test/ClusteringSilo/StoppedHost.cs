using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;

namespace ClusteringSilo;

/// <summary>
/// A silo that prints <c>> waiting</c> in a stage of its start, and stays there until it is told to stop:
/// <c>stopped siloPort voterPort stage ending</c>. The stage then <c>returns</c>, is <c>canceled</c> or <c>fails</c>. With
/// <c>lonely</c>, it returns at once, and the start waits for an initial silo that never comes.
/// </summary>
internal sealed class StoppedHost(int stage, string ending) : ILifecycleParticipant<ISiloLifecycle>
{
    public static Task RunAsync(string[] arguments)
    {
        var numbers = Array.ConvertAll(arguments[1..4], static text => int.Parse(text, CultureInfo.InvariantCulture));
        var builder = Host.CreateApplicationBuilder(["--environment", Environments.Development]);
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Orleans.Raft", LogLevel.Information);
        builder.UseOrleans(silo =>
            silo.Configure<SiloOptions>(static options => options.SiloName = "s1")
                .ConfigureEndpoints(System.Net.IPAddress.Loopback, numbers[0], gatewayPort: 0)
                .UseRaftClustering(clustering => clustering.Voters["s1"] = $"127.0.0.1:{numbers[1]}")
                .AddRaft(raft => raft.InitialSilos = arguments[4] == "lonely" ? ["s1", "s2", "s3"] : ["s1"])
                .AddRaftGrainStorage("raft", static storage => storage.Groups = 1)
        );
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(new StoppedHost(numbers[2], arguments[4]));
        return builder.Build().RunAsync();
    }

    public void Participate(ISiloLifecycle observer) => observer.Subscribe(nameof(StoppedHost), stage, WaitAsync);

    private async Task WaitAsync(CancellationToken cancellationToken)
    {
        var told = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = cancellationToken.Register(told.SetResult);
        await Console.Out.WriteLineAsync("> waiting");
        await (ending == "lonely" ? Task.CompletedTask : told.Task);
        await (
            ending switch
            {
                "canceled" => Task.FromCanceled(cancellationToken),
                "fails" => Task.FromException(new InvalidOperationException("The stage has failed.")),
                _ => Task.CompletedTask,
            }
        );
    }
}
