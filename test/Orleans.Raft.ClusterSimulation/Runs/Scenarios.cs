using System.Reflection;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Marks a static method that takes a <see cref="World"/> as a scenario. The seed still chooses its timing.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class ScenarioAttribute : Attribute
{
    /// <summary>How many seeds the tests run. Zero for a scenario that is run only by hand.</summary>
    public int Seeds { get; init; } = 3;

    /// <summary>True if it takes so long that a brief run (<see cref="Effort"/>) leaves it out.</summary>
    public bool IsLong { get; init; }

    /// <summary>How many of its seeds this run has.</summary>
    public int SeedsToRun => IsLong && Effort.IsBrief ? 0 : Effort.Of(Seeds);
}

/// <summary>The scenarios of this program, by the names of their methods.</summary>
internal static class Scenarios
{
    public static SortedDictionary<string, (Func<World, Task> Run, int Seeds)> All { get; } =
        new(
            (
                from type in typeof(Scenarios).Assembly.GetTypes()
                from method in type.GetMethods(BindingFlags.Public | BindingFlags.Static)
                let mark = method.GetCustomAttribute<ScenarioAttribute>()
                where mark is not null
                select (method.Name, (method.CreateDelegate<Func<World, Task>>(), mark.SeedsToRun))
            ).ToDictionary(),
            StringComparer.Ordinal
        );

    /// <summary>
    /// The seed chooses everything. Some seeds keep one feature busy, since a free mix is often too broken for that.
    /// </summary>
    [Scenario(Seeds = 0)]
    public static Task Mixed(World world) =>
        world.Random.Next(20) switch
        {
            0 or 1 => FeatureScenarios.BusySplits(world),
            2 or 3 => FeatureScenarios.BusyBackups(world),
            4 or 5 => FeatureScenarios.BusyOutboxes(world),
            6 or 7 => FeatureScenarios.BusyRelays(world),
            8 => world.Random.Percent(50)
                ? FeatureScenarios.FullCycle(world)
                : FeatureScenarios.RecoveryFromBehind(world),
            9 or 10 => FeatureScenarios.BusyIndexes(world),
            11 => ExpiryScenarios.BusyExpiry(world),
            12 => IncrementScenarios.BusyIncrements(world),
            13 => StateMoveScenarios.BusyStateMoves(world),
            14 => PurgeScenarios.BusyPurges(world),
            15 => VoterStory.BusyVoters(world),
            16 => UniqueScenarios.BusyUniqueNames(world),
            17 => TransactionScenarios.BusyTransactions(world),
            _ => new Story(world, Mix.Choose(world.Random)).RunAsync(),
        };

    /// <summary>Three silos with about two calls per second for ten minutes, and a crash about every minute.</summary>
    [Scenario(Seeds = 0)]
    public static Task Light(World world) =>
        new Story(
            world,
            new Mix
            {
                Groups = 4,
                Duration = Seconds(600),
                CallPause = Seconds(4),
                Faults = Fault.Crash,
                FaultPause = Seconds(120),
            }
        ).RunAsync();
}
