namespace Orleans.Raft;

/// <summary>
/// From what the slot of a grain state follows, and with it the state's group. A family keeps the rule with which it was
/// created: another one would look for its states in other groups.
/// </summary>
internal enum SlotRule
{
    /// <summary>From the grain and the state's name: in families of the first release.</summary>
    State = 0,

    /// <summary>From the grain only: all states of a grain are in one group.</summary>
    Grain = 1,
}
