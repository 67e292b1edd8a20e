using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The options of a provider that concern its state classes.</summary>
internal interface IReleaseOptions
{
    ISet<string> TransientMembers { get; }

    ISet<string> AcceptStateLoss { get; }

    RaftMove? Move { get; }

    TimeSpan ChangeRetention { get; }
}

/// <summary>How this release relates to a <see cref="ReleaseHistory"/>.</summary>
/// <param name="history">The history as it was found.</param>
internal sealed class ReleaseCheck(ReleaseHistory history)
{
    /// <summary>The history once the release runs; the same object if that needs no change.</summary>
    public ReleaseHistory History { get; set; } = history;

    public List<string> Refusals { get; } = [];

    /// <summary>Why it must not run; null if it may.</summary>
    public string? Refusal => Refusals is [] ? null : string.Join(Environment.NewLine, Refusals.Distinct());

    /// <summary>Whether the history describes all that it writes.</summary>
    public bool IsKnown { get; set; } = true;

    /// <summary>What is logged when the history is changed.</summary>
    public List<string> Remarks { get; } = [];
}

/// <summary>The state classes that this release of the application keeps in one provider.</summary>
/// <remarks>That of a <see cref="CatalogGuard"/> has no name and no serializers, and only its unlisted kinds are used.</remarks>
internal sealed class Release(
    string provider,
    IReleaseOptions options,
    StateSerializers? serializers,
    IServiceProvider services
)
{
    private readonly ConcurrentDictionary<SerializerId, Contract?> _contracts = new();
    private readonly ConcurrentDictionary<(Type, SerializerId, GrainType), StateLayout?> _layouts = new();

    public string Provider => provider;

    public IReleaseOptions Options => options;

    public StateSerializers Serializers =>
        serializers ?? throw new InvalidOperationException("The silo has no Raft grain storage.");

    /// <summary>The kinds of state that the silo's grain classes show for the provider.</summary>
    public IReadOnlyList<DeclaredKind> Kinds =>
        field ??= [.. AllKinds.Where(one => one.Provider == provider).Select(static one => one.Kind)];

    /// <summary>The same for all providers.</summary>
    public IReadOnlyList<(DeclaredKind Kind, string Provider)> AllKinds =>
        field ??= [
            .. from grain in Classes
            where !grain.Value.ContainsGenericParameters
            from state in StateTypeResolver
                .StatesOf(grain.Value, services)
                .DistinctBy(static one => (one.Name, one.Provider))
            select (new DeclaredKind(grain.Key, state.Name, state.Type) { GrainClass = grain.Value }, state.Provider),
        ];

    /// <summary>The kinds of state that are known only by their classes.</summary>
    public OpenedKinds Opened =>
        field ??= new(provider, Classes, Kinds.Select(static one => one.Name).ToHashSet(), services);

    /// <summary>The classes that are stored outside of states.</summary>
    public UnlistedKinds Unlisted => field ??= CreateUnlisted();

    // Orleans' generated code names every assembly that has serializable classes.
    public StateShapes Shapes =>
        field ??= new(
            [
                .. (services.GetService<IOptions<TypeManifestOptions>>()?.Value.Serializers ?? [])
                    .Concat(Kinds.Select(static one => one.Class))
                    .Where(StateComparison.IsOfApplication)
                    .Select(static one => one.Assembly)
                    .Distinct(),
            ],
            options.TransientMembers
        );

    public SampleCheck Samples =>
        field ??= new(this, SiloTime.Of(services), services.GetRequiredService<ILogger<ReleaseGuard>>());

    /// <summary>The check for missing serializers, which also covers the states that no class shows.</summary>
    public SerializerCheck Writers => field ??= new(this, AllClasses.Select(one => $"{GrainTypeOf(one)}").ToHashSet());

    private IEnumerable<Type> AllClasses =>
        (services.GetService<IOptions<GrainTypeOptions>>()?.Value.Classes ?? []).Where(static one => !one.IsAbstract);

    private Dictionary<GrainType, Type> Classes =>
        field ??= AllClasses.Where(StateComparison.IsOfApplication).ToDictionary(GrainTypeOf);

    /// <summary>The name by which a refusal is accepted that has no <see cref="Change"/>.</summary>
    public static string IdOf(string place, IEnumerable<string> texts) =>
        new Change(place, string.Join('\n', texts), "").Id;

    public static string HowToAccept(IEnumerable<string> changes) =>
        $"add {string.Join(" and ", changes.Distinct().Select(static one => $"\"{one}\""))} to "
        + $"RaftGrainStorageOptions.{nameof(IReleaseOptions.AcceptStateLoss)}";

    /// <inheritdoc cref="DeclaredClassOf"/>
    public Type? ClassOf(GrainType grainType, string stateName) =>
        Kinds.FirstOrDefault(one => one.GrainType == grainType && one.StateName == stateName)?.Class;

    /// <summary>Null for a serializer of the application.</summary>
    public Contract? ContractOf(StateSerializer serializer) =>
        _contracts.GetOrAdd(serializer.First.SerializerId, _ => Contract.Of(serializer.Serializer, Shapes, services));

    /// <summary>A kind with the class that reads one version of it; null if there is none.</summary>
    public DeclaredKind? AsReadBy(DeclaredKind kind, StateSerializer serializer) =>
        Serializers.Conversions.ClassOf(kind.Stored, serializer.Version) is { } stored
            ? kind with
            {
                Stored = stored,
            }
            : null;

    /// <summary>The version of a kind's class in a serializer id; null if this release can't read such states.</summary>
    public int? VersionOf(DeclaredKind kind, SerializerId id) =>
        Serializers.Find(id) is { } serializer && AsReadBy(kind, serializer) is not null ? serializer.Version : null;

    /// <summary>Null if this release has no class or no contract for that serializer id.</summary>
    public StateLayout? LayoutOf(DeclaredKind kind, SerializerId id) =>
        _layouts.GetOrAdd(
            (kind.Stored, id, kind.Serializer is null ? default : kind.GrainType),
            static (key, one) => one.Self.FindLayout(one.Kind, key.Item2),
            (Self: this, Kind: kind)
        );

    public LayoutFamily? FamilyOf(DeclaredKind kind, SerializerId id, ReleaseHistory history) =>
        FamilyOf(kind, id, history.Of(kind.Name).AllLayouts);

    public LayoutFamily? FamilyOf(DeclaredKind kind, SerializerId id, StateLayout[] recorded) =>
        LayoutOf(kind, id) is { } own
            ? new(own, [.. recorded.Where(one => one.Serializer == id.Value)], (written, reading) =>
                new SampleReader(
                    written.Sample!,
                    reading.Sample ?? written.Sample!,
                    TypedSerializer.For(
                        reading.Runtime!,
                        reading.Serializer ?? kind.Serializer?.Contract.Serializer ?? Serializers.Of(id).Serializer
                    ),
                    Shapes,
                    isLenient: false
                ).Read()
            )
            : null;

    public PayloadCheck PayloadCheckOf(DeclaredKind kind, SerializerId id) =>
        new(
            ContractOf(Serializers.Of(id))!,
            TypedSerializer.For(AsReadBy(kind, Serializers.Of(id))!.Stored, Serializers.Of(id).Serializer)
        );

    /// <summary>A hash of all that the checks depend on, by which a silo tells a restart from a deployment.</summary>
    public string IdOf(StateSerializer writer, IEnumerable<string> selectors)
    {
        var parts = Kinds
            .Select(kind =>
                $"{kind.Name} {LayoutOf(kind, writer.For(kind.Stored).SerializerId)?.Tag} "
                + string.Join(
                    ' ',
                    Serializers
                        .Conversions.VersionsOf(kind.Stored)
                        .Select(version => $"{version}:{LayoutOf(kind, writer.SerializerId.In(version))?.Tag}")
                )
            )
            .Concat(Serializers.RegisteredIds.Select(static one => $"{one.Value}"))
            .Concat(selectors)
            .Order(StringComparer.Ordinal);
        return $"{XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(string.Join('\n', parts))):x16}";
    }

    /// <summary>
    /// The members that writes would lose. A move has a rehearsal for those, and the other storage may keep them.
    /// </summary>
    public IEnumerable<string> FaultsWith(StateSerializer writer) =>
        from kind in options.Move is null ? Kinds : []
        let faults = ContractOf(writer)?.FaultsOf(AsReadBy(kind, writer.For(kind.Stored))!.Stored).ToList()
        where faults is [_, ..]
        select $"{kind} would not be read as it is written by {writer.SerializerId}.{Environment.NewLine}"
            + string.Concat(faults.Take(LayoutCheck.MaxShown).Select(static one => $"  - {one}{Environment.NewLine}"))
            + "  - If a member is not meant to be stored, mark it with [NonSerialized] or [JsonIgnore], or add "
            + "its name to "
            + $"RaftGrainStorageOptions.{nameof(options.TransientMembers)}.";

    /// <summary>Compares the classes with a history.</summary>
    /// <param name="history">What earlier releases have recorded.</param>
    /// <param name="writer">The serializer with which this release writes.</param>
    /// <param name="search">The stored states.</param>
    /// <param name="isRunning">Whether the release has passed this check before, and has not been replaced.</param>
    public async Task<ReleaseCheck> CheckAsync(
        ReleaseHistory history,
        StateSerializer writer,
        StateSearch search,
        bool isRunning = false
    )
    {
        var check = new ReleaseCheck(history);
        foreach (var kind in Kinds.Concat(Opened.In(history)))
        {
            await CheckKindAsync(check, kind, writer.For(kind.Stored), search, isRunning);
        }

        await CheckUnlistedAsync(check, isRunning);
        return check;
    }

    /// <summary>The part of that check for one kind of state.</summary>
    public async Task CheckKindAsync(
        ReleaseCheck check,
        DeclaredKind kind,
        StateSerializer writer,
        StateSearch search,
        bool isRunning
    )
    {
        await new LayoutCheck(this, kind, search, isRunning).RunAsync(check, writer);
        await Samples.CheckAsync(check, kind, writer, search, isRunning);
    }

    /// <summary>The part of that check for events and durable collections.</summary>
    public async Task CheckUnlistedAsync(ReleaseCheck check, bool isRunning)
    {
        foreach (var kind in Unlisted.In(check.History))
        {
            await new LayoutCheck(this, kind, StateSearch.Blind, isRunning).RunAsync(check, kind.Serializer!);
        }
    }

    public string RewriteCommand(DeclaredKind kind) =>
        kind.IsOpened
            ? "a job in which each such grain writes its states"
            : $"'orleans-raft state rewrite {kind.GrainType} --name {kind.StateName} --provider {provider}'";

    private GrainType GrainTypeOf(Type grain) => services.GetRequiredService<GrainTypeResolver>().GetGrainType(grain);

    private UnlistedKinds CreateUnlisted()
    {
        var serializer = new OrleansGrainStorageSerializer(services.GetRequiredService<Serializer>());
        var binary = new KindSerializer(SerializerId.Binary, Contract.Of(serializer, Shapes, services)!);
        var isOfOther = GuardedProvider.FirstOf(services) is { } first && first != provider;
        return new(isOfOther ? [] : Classes, services.GetRequiredService<TypeConverter>(), binary, FindJournal);

        KindSerializer? FindJournal() =>
            services.GetService<JournalFormat>() switch
            {
                null => null,
                { Json: { } json } => new(SerializerId.SystemTextJson, SystemTextJsonContract.Of(json, Shapes)),
                _ => binary,
            };
    }

    private StateLayout? FindLayout(DeclaredKind kind, SerializerId id)
    {
        if (kind.Serializer is { } own)
        {
            return own.Id == id ? own.Contract.LayoutOf(kind, id.Value) : null;
        }

        return Serializers.Find(id) is { } serializer && AsReadBy(kind, serializer) is { } read
            ? ContractOf(serializer)?.LayoutOf(read, id.Value)
            : null;
    }
}
