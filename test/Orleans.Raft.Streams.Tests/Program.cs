using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;

namespace Orleans.Raft.Streams.Tests;

/// <summary>
/// A silo that takes all its settings from the rig's file. It prints each event that a subscriber gets, and answers a
/// line of its input: "ready" once it has started, "backup PATH" once it has taken one, and "stop" once it has stopped.
/// </summary>
internal static class Program
{
    /// <summary>A line for a delivery. The timestamps of all processes on a machine are from one clock.</summary>
    public static string Describe(string subscriber, Received one) =>
        $"got {Stopwatch.GetTimestamp()} {subscriber} {one.Text} {one.Token.SequenceNumber}.{one.Token.EventIndex}";

    private static async Task Main()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddJsonFile(Path.GetFullPath("appsettings.json"));
        builder.Logging.AddSimpleConsole(static console => console.SingleLine = true).SetMinimumLevel(LogLevel.Error);
        builder.UseOrleans();
        builder.Services.Configure<ClusterMembershipOptions>(builder.Configuration.GetSection("Membership"));
        builder.Services.AddSingleton(
            new Inboxes(static (name, inbox) => inbox.Before = one => Console.Out.WriteLineAsync(Describe(name, one)))
        );
        using var host = builder.Build();
        await host.StartAsync();
        while (await Console.In.ReadLineAsync() is { } line and not "stop")
        {
            if (line.Split(' ', 2) is ["backup", var path])
            {
                await host.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", new RaftBackupDirectory(path));
            }

            Console.WriteLine("> yes");
        }

        await host.StopAsync();
        Console.WriteLine("> stopped");
    }
}
