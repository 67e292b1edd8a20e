namespace Orleans.Raft;

/// <summary>
/// What determines a grain state's slot, and so its group. A family keeps the rule that it was created with: another
/// rule would look for its states in the wrong groups.
/// </summary>
internal enum SlotRule
{
    /// <summary>From the grain and the state's name: in families of the first release.</summary>
    State = 0,

    /// <summary>From the grain only: all states of a grain are in one group.</summary>
    Grain = 1,
}
