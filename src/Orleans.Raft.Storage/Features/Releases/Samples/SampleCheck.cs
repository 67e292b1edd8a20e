using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Judges a class by made-up values, where no layout can be had (docs/safety/states.md#state-samples).
/// </summary>
/// <remarks>
/// Nothing is known of a serializer of the application. So each release leaves a <see cref="ClassSample"/>, and later
/// ones read it with their own classes. 0.6.0 has done that for all serializers. Its samples are judged once, and then
/// give way to the layouts that the <see cref="LayoutCheck"/> has recorded before.
/// </remarks>
internal sealed partial class SampleCheck(Release release, TimeProvider time, ILogger logger)
{
    private const int MaxShownProblems = 5;

    private static readonly TimeSpan ClassLimit = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<(Type, SerializerId), Task<ClassSample?>> _own = new();

    private StateSerializers Serializers => release.Serializers;

    /// <summary>This release's sample of a kind of state; null if making it takes too long.</summary>
    public Task<ClassSample?> SampleOfAsync(DeclaredKind state, StateSerializer serializer) =>
        _own.GetOrAdd((state.Stored, serializer.SerializerId), _ =>
            TryInTimeAsync(state, () => SampleWriter.Write(state, serializer, release.Shapes))
        );

    /// <summary>Whether a class reads all members of a sample under their names.</summary>
    public bool ReadsWhole(DeclaredKind kind, ClassSample sample)
    {
        if (Serializers.Find(new(sample.Serializer)) is not { } serializer)
        {
            return false;
        }

        var own = SampleWriter.Write(kind, serializer, release.Shapes);
        return own.Names.IsSupersetOf(sample.Names) && Read(kind, sample, own, isLenient: false).Problems is [];
    }

    /// <summary>
    /// Compares one kind with its samples. A sample that it misreads is dropped if no stored state needs it.
    /// </summary>
    public async Task CheckAsync(
        ReleaseCheck check,
        DeclaredKind kind,
        StateSerializer writer,
        StateSearch search,
        bool isRunning
    )
    {
        var found = check.History.Of(kind.Name);
        var open = found
            .Samples.Where(static one => !one.IsJudged)
            .ToLookup(one => release.VersionOf(kind, new(one.Serializer)));
        var isSampled = release.ContractOf(writer) is null;
        var versions = open.Select(static one => one.Key).OfType<int>();
        List<ClassSample> samples = [.. open[null]];
        foreach (var version in versions.Union(isSampled ? [writer.Version] : []))
        {
            var serializer = writer.In(version);
            var state = release.AsReadBy(kind, serializer)!;
            if (await CompareAsync(state, serializer, [.. open[version]]) is not { } comparison)
            {
                samples.AddRange(open[version]);
                continue;
            }

            check.IsKnown &= !isSampled || comparison.IsKnown || comparison.Samples is [];
            if (isRunning && comparison.IsKnown && comparison.Conflicts is not [])
            {
                samples.AddRange(open[version]);
                continue;
            }

            samples.AddRange(comparison.Samples.Where(one => release.ContractOf(SerializerOf(one)) is null));
            await JudgeAsync(check, state, comparison, search);
        }

        check.History = check.History.With(found with { Samples = [.. samples] });
    }

    // Null if it takes too long.
    private async Task<SampleComparison?> CompareAsync(
        DeclaredKind state,
        StateSerializer serializer,
        ClassSample[] earlier
    )
    {
        if (await SampleOfAsync(state, serializer) is not { } own)
        {
            return null;
        }

        return await TryInTimeAsync(state, () =>
            SampleRules.Compare(earlier, own, (sample, isLenient) => Read(state, sample, own, isLenient))
        );
    }

    private async Task JudgeAsync(
        ReleaseCheck check,
        DeclaredKind state,
        SampleComparison comparison,
        StateSearch search
    )
    {
        // The newest first, since that is the release which the developer has changed.
        foreach (
            var same in comparison.Conflicts.Reverse().GroupBy(static one => new SerializerId(one.Sample.Serializer))
        )
        {
            var problems = string.Join(
                "; ",
                same.SelectMany(static one => one.Problems).Distinct().Take(MaxShownProblems)
            );
            var typed = same.All(static one => one.FailsLoudly)
                ? TypedSerializer.For(state.Stored, Serializers.Of(same.Key).Serializer)
                : null;
            var isRefused = await RefuseAsync(problems, "Undo the change.", one =>
                one.Serializer == same.Key && (typed is null || !CanRead(typed, one.Bytes))
            );
            if (
                !isRefused
                && same.SelectMany(static one => one.Uncompared).Distinct().ToArray() is [_, ..] uncompared
                && await search.AnyAsync(state.Name, $"{same.Key.Value}", one => one.Serializer == same.Key)
            )
            {
                check.Remarks.Add(
                    $"All stored values of {state} can be read, but made-up ones are rejected: {problems}. So "
                        + "it is not "
                        + "checked whether these members keep their values: "
                        + $"{string.Join(", ", uncompared.Take(MaxShownProblems))}."
                );
            }
        }

        if (comparison.MaybeRenamed is [_, ..] gone)
        {
            await RefuseAsync(
                $"{string.Join(", ", gone)} is gone, and a member is new, so it may have been renamed",
                "If so, give the member its former name in the stored form.",
                static _ => true
            );
        }

        async Task<bool> RefuseAsync(string problems, string remedy, Func<StoredPayload, bool> isAffected)
        {
            var id = Release.IdOf(StateShapes.NameOf(state.Class), [problems]);
            if (release.Options.AcceptStateLoss.Contains(id) || !await search.AnyAsync(state.Name, id, isAffected))
            {
                return false;
            }

            check.Refusals.Add(
                string.Join(
                    Environment.NewLine,
                    $"{state}: {problems}.",
                    $"  - {remedy}",
                    LayoutCheck.HowToConvert(state),
                    $"  - Or give the stored values up: {Release.HowToAccept([id])}."
                )
            );
            return true;
        }
    }

    // A made-up value may break a rule that all stored states keep, and a removed subclass may never have been stored.
    private static bool CanRead(TypedSerializer typed, ReadOnlyMemory<byte> payload)
    {
        try
        {
            typed.Read(payload);
            return true;
        }
        catch (Exception)
        {
            // The refusal shows the error of the sample.
            return false;
        }
    }

    private StateSerializer SerializerOf(ClassSample sample) => Serializers.Of(new(sample.Serializer));

    private SampleReading Read(DeclaredKind state, ClassSample sample, ClassSample own, bool isLenient)
    {
        var typed = TypedSerializer.For(state.Class, SerializerOf(sample).Serializer);
        return new SampleReader(sample, own, typed, release.Shapes, isLenient).Read();
    }

    // A computed property of the application may loop without end on made-up values. That must not keep the silo from
    // starting.
    private async Task<T?> TryInTimeAsync<T>(DeclaredKind state, Func<T> work)
        where T : class
    {
        var running = Task.Run(work);
        if (await running.CompletesWithinAsync(ClassLimit, time, CancellationToken.None))
        {
            return await running;
        }

        LogTooSlow(logger, release.Provider, state, ClassLimit);
        return null;
    }

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "Raft grain storage '{Name}' does not check changes of {State}, because writing and reading it with "
            + "made-up values took over {Limit}. If one of its computed properties loops, exclude that with "
            + "[JsonIgnore]."
    )]
    private static partial void LogTooSlow(ILogger logger, string name, DeclaredKind state, TimeSpan limit);
}
