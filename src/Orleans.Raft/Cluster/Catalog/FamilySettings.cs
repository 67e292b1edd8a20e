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
    /// <summary>Name of the family that holds reminders.</summary>
    public const string Reminders = "orleans-reminders";

    /// <summary>The call that registers a family, for errors. The catalog does not know what a family holds.</summary>
    public static string RegistrationOf(string family) =>
        family == Reminders
            ? "UseRaftReminderService()"
            : $"AddRaftGrainStorage(\"{family}\") if it is a grain storage, or else AddRaftGroup(\"{family}\")";
}
