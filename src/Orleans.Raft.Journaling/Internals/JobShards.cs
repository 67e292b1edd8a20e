using System.Collections.Concurrent;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Journaling;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Journaling;

/// <summary>What the journals of durable jobs need beyond other journals, so that jobs outlive outages and restores.</summary>
/// <remarks>
/// <para>
/// Orleans keeps the jobs that one silo has scheduled for one day in a journal, which it calls a <b>shard</b>. After a
/// failed write it never writes to that journal again. A grain then gets a new activation, but a shard stays as it is,
/// and its silo can neither schedule nor cancel a job of that day. So writes to shards are repeated until they have a
/// result.
/// </para>
/// <para>
/// A shard also names the version of the membership table at which it got its owner, and Orleans waits without a limit until
/// the table has reached it. After a restore or a change of the cluster's id, that may be never. So such a version is hidden.
/// </para>
/// <para>
/// Orleans opens each shard of its silo that it finds in a listing. If it finds one that it is just creating, it has two
/// copies, and runs the jobs of the empty one. So listings omit a shard until its creator has read it.
/// </para>
/// </remarks>
internal sealed class JobShards(IServiceProvider services, TimeProvider time)
{
    public const string Prefix = "jobs/shards/";
    public const string PoisonedProperty = "DurableJobsPoisoned";
    public const string OwnerProperty = "DurableJobsOwner";
    public const string ClosedProperty = "DurableJobsClosed";
    public const string VersionProperty = "DurableJobsMembershipVersion";

    /// <summary>How Orleans' error begins for a call that has timed out before its grain was placed.</summary>
    public const string Unplaced = "Message expired before placement";

    // A creation that has failed leaves a shard that only a listing can find and clean up.
    private static readonly TimeSpan CreationLimit = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan WritePause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan LongestJobPause = TimeSpan.FromSeconds(15);

    // The shards that this silo is creating, each with the time at which that began.
    private readonly ConcurrentDictionary<string, long> _unopened = new(StringComparer.Ordinal);

    /// <summary>If set, the listings of this flow of calls show only this journal (<see cref="FutureJobShards"/>).</summary>
    public static AsyncLocal<string?> OnlyListed { get; } = new();

    /// <summary>If set, a shard that this flow of calls claims does not look closed (<see cref="ContinuedShards"/>).</summary>
    public static AsyncLocal<bool> Reopens { get; } = new();

    /// <summary>Whether a journal is a shard.</summary>
    public static bool Contains(string id) => id.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>The journal of a shard.</summary>
    public static JournalId IdOf(string name) => JournalId.Create("jobs", "shards", name);

    /// <summary>The reverse.</summary>
    public static string NameOf(string id) => id[Prefix.Length..];

    /// <summary>The common beginning of the journals of all shards with one start.</summary>
    public static string PrefixOf(DateTimeOffset start) =>
        Prefix + start.UtcDateTime.ToString("yyyyMMdd'T'HHmmssfffffff'Z'", CultureInfo.InvariantCulture);

    /// <summary>Whether a shard has some end, and its jobs will run.</summary>
    public static bool RunsUntil(IReadOnlyDictionary<string, string> properties, DateTimeOffset end) =>
        !properties.ContainsKey(PoisonedProperty)
        && properties.GetValueOrDefault("DurableJobsMaxDueTime") == end.ToString("O", CultureInfo.InvariantCulture);

    /// <summary>The head with which an update of properties is answered.</summary>
    public static JournalHead AfterUpdate(JournalHead head)
    {
        if (Reopens.Value && head.Properties.FirstOrDefault(static one => one.Name == ClosedProperty) is { } closed)
        {
            head.Properties.Remove(closed);
        }

        return head;
    }

    /// <summary>The silo that owns a shard; null if none does.</summary>
    public static SiloAddress? OwnerOf(IReadOnlyDictionary<string, string> properties) =>
        properties.GetValueOrDefault(OwnerProperty) is { Length: > 0 } owner
            ? SiloAddress.FromParsableString(owner)
            : null;

    /// <summary>Removes a shard's owner if that meets a condition. True if the shard then has none.</summary>
    public static async Task<bool> TryDisownAsync(
        IJournalStorage journal,
        Func<SiloAddress, bool> condition,
        CancellationToken cancellationToken
    )
    {
        // This read also brings the membership up to the version at which the shard got its owner.
        if (await journal.GetMetadataAsync(cancellationToken) is not { } found)
        {
            return false;
        }

        return OwnerOf(found.Properties) is not { } owner
            || (
                condition(owner)
                && await journal.UpdateMetadataAsync(null, [OwnerProperty], found.ETag, cancellationToken) is not null
            );
    }

    /// <summary>The earliest due time that a shard takes.</summary>
    public static DateTimeOffset StartOf(IJournalMetadata journal) =>
        DateTimeOffset.Parse(journal.Properties["DurableJobsMinDueTime"], CultureInfo.InvariantCulture);

    /// <summary>Whether a shard is marked as closed, as it is once its creator has lost it.</summary>
    public static bool IsClosed(IJournalMetadata journal) =>
        journal.Properties.GetValueOrDefault(ClosedProperty) == bool.TrueString;

    /// <summary>Whether Orleans has given up on a shard.</summary>
    public static bool IsPoisoned(IJournalMetadata journal) => journal.Properties.ContainsKey(PoisonedProperty);

    /// <summary>Whether these properties give a shard an owner.</summary>
    public static bool SetsOwner(string id, IReadOnlyDictionary<string, string>? properties) =>
        Contains(id) && properties?.ContainsKey(OwnerProperty) is true;

    /// <summary>Replaces those of Orleans' defaults with which a job could be lost in an outage.</summary>
    public static void SetDefaults(Orleans.Hosting.DurableJobsOptions jobs, TimeProvider time)
    {
        jobs.ShardCheckInterval = TimeSpan.FromSeconds(30);

        // Orleans releases and adopts shards one after the other, so their number determines how long a restart takes.
        jobs.ShardDuration = TimeSpan.FromDays(1);

        // Time to adopt the shards that all earlier starts have left for the next day.
        jobs.ShardLoadLookaheadPeriod = TimeSpan.FromHours(1);

        // A shard can outlive any number of owners, and Orleans never runs its jobs once it has had more.
        jobs.MaxAdoptedCount = 1_000_000;

        // A day can have more shards than a new silo's budget of claims, and due jobs would wait.
        jobs.ShardClaimRampUpDuration = TimeSpan.Zero;

        var otherwise = jobs.ShouldRetry;
        jobs.ShouldRetry = (job, exception) =>
            otherwise(job, exception) ?? (IsPassing(exception) ? time.GetUtcNow() + LongestJobPause : null);
    }

    /// <summary>This silo begins to create a shard.</summary>
    public void OnCreating(string id) => _unopened[id] = time.GetTimestamp();

    /// <summary>This silo has read a journal.</summary>
    public void OnRead(string id) => _unopened.TryRemove(id, out _);

    /// <summary>Whether listings on this silo omit a journal for now.</summary>
    public bool IsHidden(string id) =>
        _unopened.TryGetValue(id, out var since)
        && (time.GetElapsedTime(since) < CreationLimit || !_unopened.TryRemove(id, out _));

    /// <summary>Repeats a request through an outage, until the token is cancelled or the host stops.</summary>
    public async Task<T> RepeatAsync<T>(Func<Task<T>> request, CancellationToken cancellationToken)
    {
        var stopping = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        while (true)
        {
            try
            {
                return await request();
            }
            catch (Exception exception) when (IsOutage(exception) && !stopping.IsCancellationRequested)
            {
                await Task.Delay(WritePause, time, cancellationToken);
            }
        }
    }

    /// <summary>Removes the membership version from a shard's head if it is that of another cluster.</summary>
    public async ValueTask HideForeignVersionAsync(JournalHead head, CancellationToken cancellationToken)
    {
        var property = head.Properties.FirstOrDefault(static one => one.Name == VersionProperty);
        var membership = services.GetRequiredService<IClusterMembershipService>();
        if (
            !long.TryParse(property?.Value, CultureInfo.InvariantCulture, out var version)
            || version <= membership.CurrentSnapshot.Version.Value
        )
        {
            return;
        }

        // The owner may be a silo that has just joined. Without the version, Orleans would take it for dead.
        await membership.Refresh(default, cancellationToken);
        if (version > membership.CurrentSnapshot.Version.Value)
        {
            head.Properties.Remove(property);
        }
    }

    // Attempts during an outage count, so its aftermath would meet a job that has none left.
    private static bool IsPassing(Exception? exception) =>
        IsOutage(exception)
        || exception is SiloUnavailableException or OrleansMessageRejectionException or InconsistentStateException
        || IsUnplaced(exception)
        || (exception is not null && IsPassing(exception.InnerException));

    // Only Orleans' words tell this from a job's own cancellation, which must not be repeated without end.
    private static bool IsUnplaced(Exception? exception) =>
        exception is OperationCanceledException && exception.Message.StartsWith(Unplaced, StringComparison.Ordinal);

    private static bool IsOutage(Exception? exception) =>
        exception is RaftUnavailableException or RaftBusyException or OutcomeUnknownException
        || (exception is not null && IsOutage(exception.InnerException));
}
