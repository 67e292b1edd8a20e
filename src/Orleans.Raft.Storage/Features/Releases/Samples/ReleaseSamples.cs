using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Moves;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.Configuration;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The options of a provider that concern samples.</summary>
internal interface IReleaseOptions
{
    ISet<string> TransientMembers { get; }

    ISet<string> AcceptStateLoss { get; }
}

/// <summary>Whether some stored state of a kind was written with a serializer.</summary>
/// <param name="state">The kind.</param>
/// <param name="serializer">The serializer.</param>
/// <param name="isAffected">Tells by its payload whether a state counts; null if all do.</param>
internal delegate Task<bool> StoredStates(
    DeclaredKind state,
    SerializerId serializer,
    Func<ReadOnlyMemory<byte>, bool>? isAffected
);

/// <summary>How this release relates to a <see cref="ReleaseHistory"/>.</summary>
/// <param name="History">The history once it runs; the same object if that needs no change.</param>
/// <param name="Refusal">Why it must not run; null if it may.</param>
/// <param name="IsKnown">Whether the history has all its samples.</param>
/// <param name="Remarks">What is logged when the history is changed.</param>
internal sealed record ReleaseCheck(
    ReleaseHistory History,
    string? Refusal,
    bool IsKnown,
    IReadOnlyList<string> Remarks
);

/// <summary>The state classes of this release in one provider, and their comparison with those of earlier ones.</summary>
internal sealed partial class ReleaseSamples(
    string provider,
    IReleaseOptions options,
    StateSerializers serializers,
    IServiceProvider services
)
{
    private const int MaxShownProblems = 5;

    private static readonly TimeSpan ClassLimit = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<(Type, SerializerId), Task<ClassSample?>> _own = new();

    public string Provider => provider;

    /// <summary>The kinds of state that the silo's grain classes show for the provider.</summary>
    public IReadOnlyList<DeclaredKind> States =>
        field ??= [
            .. from grain in services.GetService<IOptions<GrainTypeOptions>>()?.Value.Classes ?? []
            where grain is { IsAbstract: false, ContainsGenericParameters: false }
            from state in StateTypeResolver.StatesOf(grain, services).DistinctBy(static one => (one.Name, one.Provider))
            where state.Provider == provider && StateComparison.IsOfApplication(grain)
            let type = services.GetRequiredService<GrainTypeResolver>().GetGrainType(grain)
            select new DeclaredKind(type, state.Name, state.Type),
        ];

    /// <summary>The check for missing serializers, which also covers the states without samples.</summary>
    public SerializerCheck Writers => field ??= new(this, serializers, options.AcceptStateLoss, services);

    // Orleans' generated code names every assembly that has serializable classes.
    private StateShapes Shapes =>
        field ??= new(
            [
                .. (services.GetService<IOptions<TypeManifestOptions>>()?.Value.Serializers ?? [])
                    .Concat(States.Select(static one => one.Class))
                    .Where(StateComparison.IsOfApplication)
                    .Select(static one => one.Assembly)
                    .Distinct(),
            ],
            options.TransientMembers
        );

    /// <summary>This release's sample of a kind of state; null if making it takes too long.</summary>
    public Task<ClassSample?> SampleOfAsync(DeclaredKind state, StateSerializer serializer) =>
        _own.GetOrAdd((state.Stored, serializer.SerializerId), _ =>
            TryInTimeAsync(state, () => SampleWriter.Write(state, serializer, Shapes))
        );

    /// <summary>Compares this release with a history. A sample that it misreads is dropped if no stored state needs it.</summary>
    public async Task<ReleaseCheck> CheckAsync(ReleaseHistory history, StateSerializer writer, StoredStates isStored)
    {
        var refusals = new List<string>();
        var remarks = new List<string>();
        var isKnown = true;
        foreach (var state in States)
        {
            var grainType = $"{state.GrainType}";
            var earlier = history.Of(grainType, state.StateName);
            if (
                await SampleOfAsync(state, writer) is not { } own
                || await TryInTimeAsync(state, () =>
                    SampleRules.Compare(earlier, own, (sample, isLenient) => Read(state, sample, own, isLenient))
                )
                    is not { } comparison
            )
            {
                continue;
            }

            history = history.With(grainType, state.StateName, comparison.Samples);
            isKnown &= comparison.IsKnown || comparison.Samples is [];
            if (comparison.MaybeRenamed is [_, ..] gone)
            {
                remarks.Add(
                    $"{state} no longer has {string.Join(", ", gone)}, and has a new member. If that is the same member under "
                        + "another name, its stored values are not read, and each write drops them. Give it its former name in JSON."
                );
            }

            // The newest first, since that is the release which the developer has changed.
            foreach (var same in comparison.Conflicts.Reverse().GroupBy(static one => one.Sample.Serializer))
            {
                var problems = string.Join(
                    "; ",
                    same.SelectMany(static one => one.Problems).Distinct().Take(MaxShownProblems)
                );
                if (options.AcceptStateLoss.Contains(own.Class))
                {
                    remarks.Add(
                        $"{nameof(options.AcceptStateLoss)} accepts a change of {state}: {problems}. Remove the class from that option once all silos run this release, so that its next change is checked."
                    );
                }
                else if (
                    await isStored(
                        state,
                        new(same.Key),
                        same.All(static one => one.FailsLoudly) ? FailureOf(state, new(same.Key)) : null
                    )
                )
                {
                    refusals.Add($"{state}: {problems}.{Environment.NewLine}{WaysOut(state, new(same.Key))}");
                }
                else if (
                    same.SelectMany(static one => one.Uncompared).Distinct().ToArray() is [_, ..] uncompared
                    && await isStored(state, new(same.Key), null)
                )
                {
                    remarks.Add(
                        $"All stored values of {state} can be read, but made-up ones are rejected: {problems}. So it is not "
                            + $"checked whether these members keep their values: {string.Join(", ", uncompared.Take(MaxShownProblems))}."
                    );
                }
            }
        }

        return new(history, refusals is [] ? null : string.Join(Environment.NewLine, refusals), isKnown, remarks);
    }

    // A computed property of the application may loop without end on made-up values. That must not keep the silo from
    // starting.
    private async Task<T?> TryInTimeAsync<T>(DeclaredKind state, Func<T> work)
        where T : class
    {
        var running = Task.Run(work);
        if (await running.CompletesWithinAsync(ClassLimit, SiloTime.Of(services), CancellationToken.None))
        {
            return await running;
        }

        LogTooSlow(services.GetRequiredService<ILogger<ReleaseGuard>>(), provider, state, ClassLimit);
        return null;
    }

    // A made-up value may break a rule that all stored states keep, and a removed subclass may never have been stored.
    private Func<ReadOnlyMemory<byte>, bool> FailureOf(DeclaredKind state, SerializerId serializer)
    {
        var typed = TypedSerializer.For(state.Stored, serializers.Of(serializer).Serializer);
        return payload =>
        {
            try
            {
                typed.Read(payload);
                return false;
            }
            catch (Exception)
            {
                // The refusal shows the error of the sample.
                return true;
            }
        };
    }

    private string WaysOut(DeclaredKind state, SerializerId serializer)
    {
        var rewrite =
            $"run 'orleans-raft state rewrite {state.GrainType} --name {state.StateName} --provider {provider}' or IRaftStorageCatalog.RewriteAsync";
        var keep =
            serializers.Find(serializer) is null
                ? $"  - Register that serializer again as IGrainStorageSerializer, under any key. To get rid of it afterwards, {rewrite}."
            : serializer == SerializerId.Binary
                ? "  - Undo the change. Keep each [Id], the order of a record's parameters, the numbers of enum values, and the keyword "
                    + $"class or record. Give a new member a number that was never used.{Environment.NewLine}"
                    + "  - Or convert the states first: deploy the previous classes with "
                    + $"RaftGrainStorageOptions.GrainStorageSerializer set to JSON, {rewrite}, and then deploy this change with JSON. "
                    + "The steps are under 'Making a change that is refused' in the manual."
            : "  - Undo the change. Keep the stored names and types of members and classes, and the numbers of enum values.";
        return $"{keep}{Environment.NewLine}  - Or give the stored values up: add \"{StateShapes.NameOf(state.Class)}\" to RaftGrainStorageOptions.{nameof(options.AcceptStateLoss)}.";
    }

    private SampleReading Read(DeclaredKind state, ClassSample sample, ClassSample own, bool isLenient) =>
        serializers.Find(new(sample.Serializer)) is { } serializer
            ? new SampleReader(
                sample,
                own,
                TypedSerializer.For(state.Class, serializer.Serializer),
                Shapes,
                isLenient
            ).Read()
            : new()
            {
                Problems =
                {
                    $"states were written by {new SerializerId(sample.Serializer)}, which this silo does not have",
                },
            };

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "Raft grain storage '{Name}' does not check changes of {State}, because writing and reading it with made-up values took over {Limit}. If one of its computed properties loops, exclude that with [JsonIgnore]."
    )]
    private static partial void LogTooSlow(ILogger logger, string name, DeclaredKind state, TimeSpan limit);
}
