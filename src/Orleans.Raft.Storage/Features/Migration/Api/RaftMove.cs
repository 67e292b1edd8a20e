namespace Orleans.Raft;

/// <summary>
/// Declares that a provider's states move from or to another grain storage while the application runs. Get it from
/// <c>MoveFrom</c> or <c>MoveTo</c> of the provider's options. <see cref="IRaftMoveManagement"/> carries the move out.
/// </summary>
public sealed class RaftMove
{
    internal RaftMove(
        string otherProvider,
        bool isOutward,
        Func<RaftMoveContext, CancellationToken, IAsyncEnumerable<RaftStateId>> listStates
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(otherProvider);
        ArgumentNullException.ThrowIfNull(listStates);
        OtherProvider = otherProvider;
        IsOutward = isOutward;
        List = listStates;
    }

    internal string OtherProvider { get; }

    internal bool IsOutward { get; }

    internal Func<RaftMoveContext, CancellationToken, IAsyncEnumerable<RaftStateId>> List { get; }

    /// <summary>Whether the listing is known to go through all rows of the other storage.</summary>
    internal bool ListsAll { get; set; }

    internal List<RaftMovedState> States { get; } = [];

    internal Dictionary<GrainType, Func<string, string>> KeyRules { get; } = [];

    private Dictionary<(GrainType, string), Func<GrainId, bool>> OwnerRules { get; } = [];

    /// <summary>
    /// Declares which grains of a type own the listed rows of a state. The others are left out of the move. This
    /// decides between grain types where a row does not tell, as in ADO.NET, and leaves obsolete states behind.
    /// It leaves out a state that Raft has only if the state's class is not known.
    /// </summary>
    /// <param name="grainType">The grain type, as in a <see cref="GrainId"/>.</param>
    /// <param name="stateName">The state's name.</param>
    /// <param name="isOwner">Gets each grain of that type that a row may belong to, after any rule for its key.</param>
    /// <returns>This declaration.</returns>
    public RaftMove WithOwners(string grainType, string stateName, Func<GrainId, bool> isOwner)
    {
        ArgumentException.ThrowIfNullOrEmpty(grainType);
        ArgumentNullException.ThrowIfNull(stateName);
        ArgumentNullException.ThrowIfNull(isOwner);
        OwnerRules[(GrainType.Create(grainType), stateName)] = isOwner;
        return this;
    }

    /// <summary>
    /// Declares how the string keys of a grain type follow from the listed ones, for a storage that does not keep them
    /// exactly. ADO.NET, for example, stores <c>0042</c> and <c>42</c> alike. A rehearsal names the types that need this.
    /// </summary>
    /// <param name="grainType">The grain type, as in a <see cref="GrainId"/>.</param>
    /// <param name="restore">Gets each listed key of that type, and returns the key that the grain has.</param>
    /// <returns>This declaration.</returns>
    public RaftMove WithKeys(string grainType, Func<string, string> restore)
    {
        ArgumentException.ThrowIfNullOrEmpty(grainType);
        ArgumentNullException.ThrowIfNull(restore);
        KeyRules[GrainType.Create(grainType)] = restore;
        return this;
    }

    /// <summary>
    /// Declares the class of a state that its grain class does not show, such as one from
    /// <c>IPersistentStateFactory</c>. A rehearsal names the states that need this.
    /// </summary>
    /// <typeparam name="TState">The class in which the state is stored.</typeparam>
    /// <param name="grainType">The grain type, as in a <see cref="GrainId"/>.</param>
    /// <param name="stateName">The state's name.</param>
    /// <returns>This declaration.</returns>
    public RaftMove WithState<TState>(string grainType, string stateName)
    {
        ArgumentException.ThrowIfNullOrEmpty(grainType);
        ArgumentNullException.ThrowIfNull(stateName);
        States.Add(new(GrainType.Create(grainType), stateName, typeof(TState), grainClass: null));
        return this;
    }

    internal Func<GrainId, bool>? OwnerRuleOf(RaftStateId id) =>
        OwnerRules.GetValueOrDefault((id.GrainId.Type, id.StateName));
}
