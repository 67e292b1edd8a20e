using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.DurableJobs;

namespace Orleans.Raft.Journaling;

/// <summary>Private members of Orleans' job manager. Each is null if this release of Orleans lacks it.</summary>
internal static class JobManagerMembers
{
    private const string CheckField = "_shardCheckSignal";
    private const string CacheField = "_shardCache";

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services)
    {
        var manager = services.GetRequiredService<AdoptingJobManager>().Inner;
        if (CheckSignalOf(manager) is null)
        {
            yield return $"the job manager lacks the field {CheckField}";
        }

        if (CacheOf(manager) is null)
        {
            yield return $"the job manager lacks the field {CacheField}";
        }
    }

    /// <summary>Makes it look for shards to adopt.</summary>
    public static SemaphoreSlim? CheckSignalOf(ILocalDurableJobManager manager) =>
        ValueOf(manager, CheckField) as SemaphoreSlim;

    /// <summary>The shards that it serves.</summary>
    public static ConcurrentDictionary<string, IJobShard>? CacheOf(ILocalDurableJobManager manager) =>
        ValueOf(manager, CacheField) as ConcurrentDictionary<string, IJobShard>;

    /// <summary>Gives it the shard to which it adds the jobs of a start and a stripe.</summary>
    public static Action<DateTimeOffset, IJobShard, int>? MakeWritableOf(ILocalDurableJobManager manager) =>
        manager.GetType().GetNestedType("TestAccessor", BindingFlags.NonPublic) is { } type
        && type.GetConstructor([manager.GetType()]) is { } create
        && type.GetMethod("AddWritableShard", [typeof(DateTimeOffset), typeof(IJobShard), typeof(int)]) is { } add
        && add.ReturnType == typeof(void)
            ? add.CreateDelegate<Action<DateTimeOffset, IJobShard, int>>(create.Invoke([manager]))
            : null;

    private static object? ValueOf(ILocalDurableJobManager manager, string field) =>
        manager.GetType().GetField(field, BindingFlags.Instance | BindingFlags.NonPublic)?.GetValue(manager);
}
