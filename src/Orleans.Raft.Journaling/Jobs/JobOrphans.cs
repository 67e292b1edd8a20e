using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>
/// The durable jobs that have yet to run. Orleans lists no jobs, and opens a shard only for its owner. So this class
/// reads the shards' journals itself, which it can for Orleans' default format.
/// </summary>
internal sealed class JobOrphans(IServiceProvider services, IOptions<DurableJobsOptions> options) : IOrphanSource
{
    /// <summary>The only format whose jobs can be found.</summary>
    public const string JsonFormat = "json";

    /// <inheritdoc/>
    public OrphanKind Kind => OrphanKind.Jobs;

    /// <inheritdoc/>
    public async IAsyncEnumerable<GrainItem> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (services.GetKeyedService<RaftJournalStorage>(options.Value.ActiveProviderName) is not { } storage)
        {
            yield break;
        }

        var manager = services.GetRequiredService<AdoptingJobManager>();
        await foreach (var shard in storage.SummarizeAsync(JobShards.Prefix, null, cancellationToken))
        {
            // The jobs of a poisoned shard neither run nor can be cancelled.
            if (shard.Format == JsonFormat && !shard.Properties.ContainsKey(JobShards.PoisonedProperty))
            {
                foreach (var job in Replay(await new RaftJournal(storage, shard.Id).PeekAsync(cancellationToken)))
                {
                    yield return new(job.TargetGrainId, token => manager.CancelAsync(job, token));
                }
            }
        }
    }

    /// <summary>The jobs that a shard's journal has scheduled and not removed.</summary>
    /// <remarks>
    /// Each line is an array. Those that change jobs end with a record that has one of three operations, or a retry.
    /// </remarks>
    public static Dictionary<string, DurableJob>.ValueCollection Replay(byte[] journal)
    {
        var jobs = new Dictionary<string, DurableJob>();
        using var lines = new StreamReader(new MemoryStream(journal), Encoding.UTF8);
        while (lines.ReadLine() is { } line)
        {
            var record = RecordIn(JsonNode.Parse(line, new() { PropertyNameCaseInsensitive = true }));
            if (record?["Snapshot"]?["Jobs"] is JsonArray all)
            {
                jobs = all.Select(JobIn).ToDictionary(static job => job.Id);
            }
            else if (record?["Schedule"] is { } scheduled)
            {
                var job = JobIn(scheduled);
                jobs[job.Id] = job;
            }
            else if (record?["Remove"]?["JobId"] is { } removed)
            {
                jobs.Remove($"{removed}");
            }
        }

        return jobs.Values;
    }

    private static JsonObject? RecordIn(JsonNode? node) =>
        node is JsonArray and [.., var last] ? RecordIn(last) : node as JsonObject;

    private static DurableJob JobIn(JsonNode? entry) =>
        entry!["Job"].Deserialize<DurableJob>(JsonSerializerOptions.Web)!;
}
