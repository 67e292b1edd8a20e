using Orleans.Raft.Hosting;

namespace Orleans.Raft;

/// <summary>Opens the stores of surviving silos, and describes or carries out the recovery from them.</summary>
internal static class StoreRecovery
{
    /// <summary>
    /// Describes what the directory holds and what recovering from it means, and names the phrase that confirms the
    /// recovery. Only raises the open counter and completes work that a crash interrupted; changes nothing else.
    /// </summary>
    public static async Task<string> DescribeAsync(
        ILogStoreFactory logs,
        IStateStoreFactory states,
        LogStoreSettings settings,
        CancellationToken cancellationToken
    )
    {
        await using var log = await logs.OpenAsync(settings, cancellationToken);
        await using var state = await states.OpenAsync(settings, log, cancellationToken);
        var recovery = new SurvivorRecovery(settings.SiloName, log, state);
        await recovery.ReadAsync(cancellationToken);
        return recovery.Describe();
    }

    /// <summary>Makes the survivor the only voter of all its groups, under a new incarnation of the cluster.</summary>
    /// <exception cref="RaftException">The confirmation is wrong, or the directory cannot be recovered from; nothing
    /// was changed.</exception>
    public static async Task<string> FromSurvivorAsync(
        ILogStoreFactory logs,
        IStateStoreFactory states,
        LogStoreSettings settings,
        string confirmation,
        CancellationToken cancellationToken
    )
    {
        await using var log = await logs.OpenAsync(settings, cancellationToken);
        await using var state = await states.OpenAsync(settings, log, cancellationToken);
        var recovery = new SurvivorRecovery(settings.SiloName, log, state);
        await recovery.ReadAsync(cancellationToken);
        Confirm(confirmation, recovery.Phrase);
        return await recovery.RunAsync(cancellationToken);
    }

    /// <summary>
    /// Describes a recovery from the directories of several silos, in which each group continues from its best replica,
    /// and names the phrase that confirms it. Changes as little as <see cref="DescribeAsync"/>.
    /// </summary>
    /// <exception cref="RaftException">The directories can't be recovered from.</exception>
    public static Task<string> DescribeSurvivorsAsync(
        ILogStoreFactory logs,
        IStateStoreFactory states,
        IReadOnlyList<LogStoreSettings> survivors,
        CancellationToken cancellationToken
    ) =>
        OpenAsync(
            logs,
            states,
            survivors,
            [],
            static recovery => Task.FromResult(recovery.Describe()),
            cancellationToken
        );

    /// <summary>
    /// Makes a new cluster of the directories of several silos. A group of which they have a majority loses nothing.
    /// Every other group continues from its best replica. If the call is interrupted, repeat it with the same silos.
    /// </summary>
    /// <exception cref="RaftException">The confirmation is wrong, or the directories can't be recovered from; nothing
    /// was changed.</exception>
    public static Task<string> FromSurvivorsAsync(
        ILogStoreFactory logs,
        IStateStoreFactory states,
        IReadOnlyList<LogStoreSettings> survivors,
        string confirmation,
        CancellationToken cancellationToken
    ) =>
        OpenAsync(
            logs,
            states,
            survivors,
            [],
            recovery =>
            {
                Confirm(confirmation, recovery.Phrase);
                return recovery.RunAsync(cancellationToken);
            },
            cancellationToken
        );

    private static void Confirm(string confirmation, string phrase)
    {
        if (confirmation != phrase)
        {
            throw new RaftException(
                $"The confirmation is \"{confirmation}\"; expected is \"{phrase}\". Nothing was changed."
            );
        }
    }

    // Each call opens one more directory, and closes it when the calls within it have ended.
    private static async Task<string> OpenAsync(
        ILogStoreFactory logs,
        IStateStoreFactory states,
        IReadOnlyList<LogStoreSettings> survivors,
        SurvivorDirectory[] opened,
        Func<ClusterRecovery, Task<string>> action,
        CancellationToken cancellationToken
    )
    {
        if (opened.Length == survivors.Count)
        {
            return await action(new ClusterRecovery(opened));
        }

        var settings = survivors[opened.Length];
        if (opened.Any(directory => directory.Silo == settings.SiloName))
        {
            throw new RaftException($"The silo {settings.SiloName} is named twice. Nothing was changed.");
        }

        await using var log = await logs.OpenAsync(settings, cancellationToken);
        await using var state = await states.OpenAsync(settings, log, cancellationToken);
        var next = await SurvivorDirectory.ReadAsync(settings.SiloName, log, state, cancellationToken)
            ?? throw new RaftException(
                $"The directory of {settings.SiloName} holds no cluster. Leave it out. Nothing was changed."
            );
        return await OpenAsync(logs, states, survivors, [.. opened, next], action, cancellationToken);
    }
}
