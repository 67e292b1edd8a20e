using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Refuses a provider that could not work, when the silo starts.</summary>
internal sealed partial class RaftGrainStorageOptionsValidator(
    RaftGrainStorageOptions options,
    string name,
    RaftOptions raft,
    SiloMessagingOptions messaging,
    ILogger logger,
    IServiceProvider services
) : IConfigurationValidator
{
    private const int MaxNameLength = 100;

    /// <summary>Bytes that a command may need beside the state: its key, and what the layers put around it.</summary>
    private const int EnvelopeBytes = 256 * 1024;

    private readonly ILogger _logger = logger;

    /// <summary>The size of the largest write. Groups are created before the options are validated.</summary>
    public static int MaxCommandBytes(RaftGrainStorageOptions options) =>
        Math.Min(options.MaxStateSize, States.PackedBlock.MaxBytes) + EnvelopeBytes;

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        if (name.Length is 0 or > MaxNameLength || name.Contains('/') || name.Any(char.IsControl))
        {
            Refuse($"the name names Raft groups: 1 to {MaxNameLength} characters, no slash and no control characters");
        }

        if (options.Groups != Cluster.FamilySettings.AutomaticGroups)
        {
            Check(nameof(options.Groups), options.Groups, 1, SlotMap.Count);
        }

        Check(nameof(options.ReplicationFactor), options.ReplicationFactor, 1, 9);
        Check(nameof(options.MaxStateSize), options.MaxStateSize, 1, States.PackedBlock.MaxBytes);
        Check(nameof(options.MaxBackedStateSize), options.MaxBackedStateSize ?? 0, 0, int.MaxValue);
        Fits(raft.WindowFor(MaxCommandBytes(options)), $"{nameof(RaftOptions)}.{nameof(RaftOptions.LaneWindowBytes)}");
        Fits(
            messaging.MaxMessageBodySize,
            $"{nameof(SiloMessagingOptions)}.{nameof(SiloMessagingOptions.MaxMessageBodySize)}"
        );
        ValidateTime();
        if (!Enum.IsDefined(options.ReadMode))
        {
            Refuse($"{nameof(options.ReadMode)} is {options.ReadMode}, which is not a valid read mode");
        }

        if (!Enum.IsDefined(options.Packing))
        {
            var known = string.Join(", ", Enum.GetNames<RaftStatePacking>());
            Refuse($"{nameof(options.Packing)} is {options.Packing}, which is none of {known}");
        }

        if (options.GrainStorageSerializer is null)
        {
            Refuse($"{nameof(options.GrainStorageSerializer)} is null");
        }

        ValidateBacking();
        ValidateEvents();
        ValidateIndexes();
        ValidateOpened();
        ValidateMove();
    }

    private void ValidateOpened()
    {
        foreach (var (index, version) in options.OpenIndexes)
        {
            if (!options.Indexes.Any(one => one.GivenName == index && one.VersionNumber == version))
            {
                Refuse(
                    $"{nameof(options.OpenToClients)} names index '{index}' (version {version}), which is not among "
                        + $"{nameof(options.Indexes)}. Add it there"
                );
            }
        }

        foreach (var (state, _) in options.OpenFeeds)
        {
            if (FollowedState.FindProblem(state, name, services) is { } problem)
            {
                Refuse($"{nameof(options.OpenFeedToClients)}: {problem}");
            }
        }
    }

    private void ValidateMove()
    {
        if (options.Move is not { } move)
        {
            return;
        }

        var call = move.IsOutward ? nameof(options.MoveTo) : nameof(options.MoveFrom);
        if (BackingRegistration.WhyNot(services, name, move.OtherProvider) is { } reason)
        {
            Refuse($"{call} names '{move.OtherProvider}': {reason}");
        }

        string? excluded = null;
        if (options.Indexes.Count > 0)
        {
            excluded = nameof(options.Indexes);
        }
        else if (options.ChangeFeedProvider is not null)
        {
            excluded = nameof(options.ChangeFeedProvider);
        }
        else if (options.BackingStorageName is not null)
        {
            excluded = nameof(options.BackingStorageName);
        }

        if (excluded is not null)
        {
            Refuse($"{excluded} cannot be used with {call}. Set it only in deployments that declare no move");
        }
    }

    private void ValidateIndexes()
    {
        if (options.Indexes.Contains(null!))
        {
            Refuse(
                $"{nameof(options.Indexes)}: an element is null. Static fields are initialized in the "
                    + "order of their declarations"
            );
        }

        var declared = DeclaredIndexes.Create(name, options.Indexes, services);
        var classOf = declared.All.IsEmpty ? null : DeclaredIndexes.ClassesOf(services);
        if (declared.FindProblem(classOf) is { } problem)
        {
            Refuse($"{nameof(options.Indexes)}: {problem}");
        }

        foreach (var index in declared.All.Where(index => classOf is not null && classOf($"{index.GrainType}") is null))
        {
            LogUnknownGrainType(name, index.Name, index.GrainType);
        }
    }

    private void ValidateEvents()
    {
        Check(nameof(options.MaxOutboxBytes), options.MaxOutboxBytes, 1 << 10, 256 << 20);
        if (options is { ChangeFeedProvider: null, ChangeFeedStream: not null })
        {
            Refuse(
                $"{nameof(options.ChangeFeedStream)} is set, and has no effect without "
                    + $"{nameof(options.ChangeFeedProvider)}"
            );
        }

        if (
            options.ChangeFeedProvider is { } streams
            && !services
                .GetRequiredService<IServiceProviderIsKeyedService>()
                .IsKeyedService(typeof(IEventQueues), streams)
        )
        {
            Refuse(
                $"{nameof(options.ChangeFeedProvider)} is '{streams}', and this silo has no Raft stream "
                    + "provider of that "
                    + $"name. Call AddRaftStreams(\"{streams}\")"
            );
        }
    }

    private void ValidateTime()
    {
        if (options.RequestTimeout is { } time && (time < TimeSpan.FromSeconds(1) || time > TimeSpan.FromMinutes(5)))
        {
            Refuse(
                $"{nameof(options.RequestTimeout)} is {time}; it must be 00:00:01 to 00:05:00, or null for that of "
                    + $"{nameof(RaftOptions)}"
            );
        }

        if (options.ClearedStateRetention is { TotalSeconds: < 1 } retention)
        {
            Refuse($"{nameof(options.ClearedStateRetention)} is {retention}; it must be at least 00:00:01");
        }

        if (options.ChangeRetention is { TotalSeconds: < 1 } or { TotalDays: > 3650 })
        {
            Refuse(
                $"{nameof(options.ChangeRetention)} is {options.ChangeRetention}; it must be 00:00:01 to 3650.00:00:00"
            );
        }

        var effective = options.RequestTimeout ?? raft.RequestTimeout;
        if (effective >= messaging.ResponseTimeout)
        {
            LogLongBudget(name, effective, messaging.ResponseTimeout);
        }
    }

    private void ValidateBacking()
    {
        if (options.BackingStorageName is not { } backing)
        {
            return;
        }

        if (BackingRegistration.WhyNot(services, name, backing) is { } reason)
        {
            Refuse($"{nameof(options.BackingStorageName)} is '{backing}': {reason}");
        }

        if (BackingRegistration.IsInMemory(services, backing))
        {
            LogMemoryBacking(name, backing);
        }
    }

    // An empty channel admits a message of any size, but on a busy channel a message that never fits beside others
    // would never be sent (docs/safety/liveness.md#channels).
    private void Fits(long limit, string limitName)
    {
        if (options.MaxStateSize + (long)EnvelopeBytes > limit)
        {
            Refuse(
                $"{nameof(options.MaxStateSize)} is {options.MaxStateSize}, and with {EnvelopeBytes} bytes for its "
                    + $"envelope does not fit {limitName}, which is {limit}; "
                    + "lower the one or raise the other"
            );
        }
    }

    private void Check(string option, int value, int least, int most)
    {
        if (value < least || value > most)
        {
            Refuse($"{option} is {value}; it must be {least} to {most}");
        }
    }

    private void Refuse(string reason) =>
        throw new OrleansConfigurationException(
            $"Raft grain storage '{name}', {nameof(RaftGrainStorageOptions)}: {reason}."
        );

    [LoggerMessage(
        EventId = 2,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}': RequestTimeout is {RequestTimeout}, and grain calls are given up "
            + "after SiloMessagingOptions.ResponseTimeout = "
            + "{ResponseTimeout}: callers will not get the outcome of their writes"
    )]
    private partial void LogLongBudget(string name, TimeSpan requestTimeout, TimeSpan responseTimeout);

    [LoggerMessage(
        EventId = 3,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}': BackingStorageName is '{Backing}', Orleans' memory provider. Its rows "
            + "are lost with any silo; it is for tests only"
    )]
    private partial void LogMemoryBacking(string name, string backing);

    [LoggerMessage(
        EventId = 60,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}': index '{Index}' is on the grain type '{GrainType}', of which "
            + "this silo has no class, so the declaration could not be checked. If the type is misspelled, the index "
            + "stays empty"
    )]
    private partial void LogUnknownGrainType(string name, string index, GrainType grainType);
}
