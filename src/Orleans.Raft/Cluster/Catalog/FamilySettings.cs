using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>A family of groups as this silo is configured with it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Groups">How many groups it is created with.</param>
/// <param name="ReplicationFactor">How many replicas each group should have.</param>
/// <param name="RequestTimeout">How long a request to one of the groups may take.</param>
/// <param name="Create">Makes the state machine of one replica.</param>
internal sealed record FamilySettings(
    string Name,
    int Groups,
    int ReplicationFactor,
    TimeSpan RequestTimeout,
    Func<GroupOrigin, object> Create
)
{
    /// <summary>Null unless the family's rows are in slots, which can move to other groups.</summary>
    public FamilySplitting? Splitting { get; init; }

    /// <summary>
    /// Sees each of the family's replicas at the start, before any runs. Returns why the silo's settings do not fit it,
    /// or null.
    /// </summary>
    public Func<StoredReplica, string?>? Inspect { get; init; }

    /// <summary>The value of <see cref="Groups"/> that leaves the number to the cluster. It needs <see cref="Splitting"/>.</summary>
    public const int AutomaticGroups = -1;

    /// <summary>The number that the cluster chooses for a family that can never get more.</summary>
    public const int GroupsWithoutSplits = 16;

    /// <summary>The number of groups with which the family begins.</summary>
    public int FirstGroups(int holders)
    {
        if (Groups != AutomaticGroups)
        {
            return Groups;
        }

        return Splitting is { Refusal: null }
            ? SplitRule.CountNeeded(holders, ReplicationFactor, Splitting.PlacesGrains())
            : GroupsWithoutSplits;
    }

    /// <summary>Name of the family that holds reminders.</summary>
    public const string Reminders = "orleans-reminders";

    /// <summary>Name of the family that holds the default journals. That of other journals adds a dash and their name.</summary>
    public const string Journals = "orleans-journals";

    /// <summary>With a dash and a stream provider's name, the name of the family that holds its queues.</summary>
    public const string Streams = "orleans-streams";

    /// <summary>Whether a name is that of a family of the product's own, as opposed to one that a user has named.</summary>
    public static bool IsReserved(string family) => OwnRegistrationOf(family) is not null;

    /// <summary>The call that registers a family of the product's own; null for other names.</summary>
    public static string? OwnRegistrationOf(string family) =>
        family switch
        {
            Reminders => "UseRaftReminderService()",
            Journals => "AddRaftJournalStorage()",
            _ when family.StartsWith($"{Journals}-", StringComparison.Ordinal) =>
                $"AddRaftJournalStorage(\"{family[(Journals.Length + 1)..]}\")",
            _ when family.StartsWith($"{Streams}-", StringComparison.Ordinal) =>
                $"AddRaftStreams(\"{family[(Streams.Length + 1)..]}\")",
            _ => null,
        };

    /// <summary>The call that registers a family, for errors. The catalog does not know what a family holds.</summary>
    public static string RegistrationOf(string family) =>
        OwnRegistrationOf(family)
        ?? $"AddRaftGrainStorage(\"{family}\") if it is a grain storage, or else AddRaftGroup(\"{family}\")";
}
