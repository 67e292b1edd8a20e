namespace Orleans.Raft.Storage.Releases;

/// <summary>What the releases between two layouts have done with the members and enum values of the first.</summary>
/// <remarks>
/// Two layouts alone don't tell a renamed member from a new one that takes the number of a removed one, or a member
/// that got another number from a new one that takes the name of a removed one. The releases in between do.
/// </remarks>
internal sealed class MemberHistory
{
    /// <summary>By type and key: the last name of each member that has changed, or null if it was removed.</summary>
    public Dictionary<(string Type, string Key), string?> Names { get; } = [];

    /// <summary>The members that the last of those releases had and the first layout lacks.</summary>
    public HashSet<(string Type, string Key)> Added { get; } = [];

    public string? NameOf(string type, string key, string name) => Names.GetValueOrDefault((type, key), name);
}
