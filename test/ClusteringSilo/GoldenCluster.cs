using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// Writes the golden data of a release; <c>eng/write-golden-data.sh</c> builds this file against that release, so it
/// uses only the public API. Three voters found the cluster, <c>s4</c> is added, and <c>worker</c> joins and leaves
/// without having been added. States and reminders are written, changed, removed and backed up. Then the process kills
/// itself, so that the next start has to replay the logs.
/// </summary>
public static class GoldenCluster
{
    /// <summary>The name under which <see cref="GoldenHost.List"/> has the reminders.</summary>
    public const string Reminders = "reminders";

    /// <summary>The silos whose directories are kept.</summary>
    public static readonly string[] Names = [.. GoldenHost.Names, "s4"];

    /// <summary>The providers and the reminder table. Each has a file <c>NAME.backup</c>.</summary>
    public static readonly string[] Families = [.. GoldenHost.Providers, Reminders];

    /// <summary>A silo over its directory in this one.</summary>
    public static IHost Build(string name, string directory, IReadOnlyDictionary<string, string> voters) =>
        GoldenHost.Build(name, directory, voters, static orleans =>
            orleans.UseRaftReminderService(static options => options.Groups = 2)
        );

    /// <summary>Reads, writes or clears a state or a reminder. The text of a reminder is a number.</summary>
    public static Task<ProviderAnswer> DoAsync(
        IHost host,
        string family,
        string verb,
        string key,
        string? etag,
        string? text
    )
    {
        if (family != Reminders)
        {
            return StorageCaller.DoAsync(
                host.Services.GetRequiredKeyedService<IGrainStorage>(family),
                verb,
                key,
                etag,
                text
            );
        }

        var reminderVerb = verb switch
        {
            "write" => "upsert",
            "clear" => "remove",
            _ => verb,
        };
        var table = host.Services.GetRequiredService<IReminderTable>();
        return ReminderCaller.DoAsync(table, $"{reminderVerb}-reminder", key, etag, text);
    }

    internal static async Task RunAsync(string directory)
    {
        var voters = GoldenHost.FreeVoters();
        var hosts = GoldenHost.Names.Select(name => Build(name, directory, voters)).ToList();
        await Task.WhenAll(hosts.Select(static host => host.StartAsync()));
        var records = new SortedDictionary<string, ProviderAnswer>(StringComparer.Ordinal);
        await ChangeAsync(hosts, records, 0..24, round: 1);

        hosts.Add(Build("s4", directory, voters));
        await hosts[^1].StartAsync();
        var management = hosts[0].Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        await GoldenHost.WaitAsync(async () => await management.AddSiloAsync("s4") >= 0);
        await GoldenHost.WaitAsync(async () =>
            (await management.GetSilosAsync()).Any(static silo => silo is { Silo: "s4", Replicas: > 0 })
        );
        await GoldenHost.WaitUntilWholeAsync(hosts[0]);

        var worker = Build("worker", directory, voters);
        await worker.StartAsync();
        await ChangeAsync([.. hosts, worker], records, 12..36, round: 2);
        await worker.StopAsync();
        Directory.Delete(Path.Combine(directory, "worker"), recursive: true);
        await ChangeAsync(hosts, records, 30..48, round: 3);

        await BackUpAsync(hosts[0], directory);
        await GoldenHost.WaitUntilWholeAsync(hosts[0]);
        await File.WriteAllLinesAsync(
            Path.Combine(directory, GoldenHost.List),
            records.Select(static record => $"{record.Key}\t{record.Value.Text ?? "-"}\t{record.Value.ETag ?? "-"}")
        );
        Process.GetCurrentProcess().Kill();
    }

    private static async Task ChangeAsync(
        List<IHost> hosts,
        SortedDictionary<string, ProviderAnswer> records,
        Range numbers,
        int round
    )
    {
        for (var number = numbers.Start.Value; number < numbers.End.Value; number++)
        {
            foreach (var family in Families)
            {
                var (host, key) = (hosts[number % hosts.Count], $"k{number:00}");
                var (name, text) = (
                    $"{family}\t{key}",
                    ((round * 1000) + number).ToString(CultureInfo.InvariantCulture)
                );
                var answer = await DoAsync(host, family, "write", key, records.GetValueOrDefault(name).ETag, text);
                if (answer.Outcome == "done" && number % 5 == 0)
                {
                    answer = await DoAsync(host, family, "clear", key, answer.ETag, null);
                }

                records[name] =
                    answer.Outcome == "done" ? answer : throw new InvalidOperationException($"{name}: {answer}");
            }
        }
    }

    private static async Task BackUpAsync(IHost host, string directory)
    {
        foreach (var family in Families)
        {
            await using var file = File.Create(Path.Combine(directory, $"{family}.backup"));
            await (
                family == Reminders
                    ? host.Services.GetRequiredService<IRaftReminderCatalog>().BackupAsync(file, null, default)
                    : host
                        .Services.GetRequiredKeyedService<IRaftStorageCatalog>(family)
                        .BackupAsync(file, null, default)
            );
        }
    }
}
