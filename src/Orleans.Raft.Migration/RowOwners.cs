using System.Reflection.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Migration;
using Orleans.Storage;

namespace Orleans.Raft.Migration;

/// <summary>
/// Finds the state that a row belongs to, among those that the silo's grain classes show. No provider stores that
/// without ambiguity: names and keys may contain the separators, and ADO.NET has no grain type. A row that fits several
/// states or none gets an id without a class, which the move reports (docs/safety/moves.md#move-keys).
/// </summary>
internal sealed class RowOwners(RaftMoveContext context, CancellationToken cancellationToken)
{
    private readonly StateTypeResolver _classes = context.Move.Classes;
    private readonly GrainKeys _grains = new(context.Services);
    private readonly OtherProviders _providers = new(context.Move);
    private readonly HashSet<(GrainType, string)> _checked = [];
    private readonly Dictionary<(string Name, string Class, bool IsScalar), GrainType[]> _types = [];
    private readonly ILookup<string, RaftMovedState> _byName = context
        .States.Concat(context.Move.Classes.Generic)
        .ToLookup(static state => state.StateName);

    /// <summary>The ids for a row whose key has a state's name and the text of a grain id.</summary>
    /// <param name="grainFor">That text if the state has a given name; null if it cannot have that name.</param>
    /// <param name="names">The names that the state may have, the likeliest first.</param>
    /// <param name="hasLostSigns">Whether the text has underscores for slashes.</param>
    public async ValueTask<RaftStateId[]> OfTextAsync(
        Func<string, string?> grainFor,
        IEnumerable<string> names,
        bool hasLostSigns = false
    )
    {
        var separator = hasLostSigns ? '_' : '/';
        var found = await ChooseAsync(
            from named in _byName
            let text = grainFor(named.Key)
            where text is not null
            from type in named.Select(static state => $"{state.GrainType}")
            where text.StartsWith(hasLostSigns ? KeyCollisionKinds.WithoutSigns(type) : type, StringComparison.Ordinal)
            let end = EndOfArguments(text, type.Length)
            where end + 1 < text.Length && text[end] == separator
            select new RaftStateId(GrainId.Create(type + text[type.Length..end], text[(end + 1)..]), named.Key)
        );

        // The provider itself cannot read a row without a grain id.
        var guesses =
            from name in found is [] ? names : []
            let parts = grainFor(name)?.Split(separator, 2)
            where parts is [{ Length: > 0 }, { Length: > 0 }]
            orderby _grains.ClassOf(parts[0]) is null
            select new RaftStateId(GrainId.Create(parts[0], parts[1]), name);
        return [.. found, .. guesses.Take(1)];
    }

    /// <summary>The ids for a row of ADO.NET, by its state's name and class, and its key.</summary>
    /// <param name="row">The row.</param>
    /// <param name="hasherOf">The hasher that the provider uses for a state.</param>
    public async ValueTask<RaftStateId[]> OfRowAsync(AdoNetRow row, Func<RaftStateId, IHasher> hasherOf)
    {
        var shape = (row.StateName, row.ClassName, row.IsScalar);
        var fitting = new List<RaftStateId>();
        foreach (var type in _types[shape] = _types.GetValueOrDefault(shape) ?? [.. TypesOf(row)])
        {
            var ids = IdsOf(row, type, hasherOf).ToList();
            fitting.AddRange(ids.Take(1));
            if (ids.Count > 1)
            {
                _classes.DoubtKeysOf(type);
            }
        }

        // A hasher may depend on more than the id. If it gives the row's hash for none, the provider is asked.
        if (fitting is [])
        {
            fitting = await _types[shape]
                .SelectMany(type => IdsOf(row, type, hasherOf: null))
                .ToAsyncEnumerable()
                .Where(MayExistAsync)
                .DistinctBy(static id => id.GrainId.Type)
                .ToListAsync(cancellationToken);
        }

        var found = await ChooseAsync(fitting);
        Array.ForEach(found, RequireReader);
        var none = GrainType.Create(StateTypeResolver.NoType);
        return found is []
            ? [row.IdsOf(none, KeyKind.String, hasherOf).Concat(row.IdsOf(none, KeyKind.String, null)).First()]
            : found;
    }

    // The arguments of a generic grain type follow it in brackets.
    private static int EndOfArguments(string text, int at)
    {
        for (var depth = 0; at < text.Length && (depth > 0 || text[at] == '['); at++)
        {
            depth += text[at] switch
            {
                '[' => 1,
                ']' => -1,
                _ => 0,
            };
        }

        return at;
    }

    private IEnumerable<RaftStateId> IdsOf(AdoNetRow row, GrainType type, Func<RaftStateId, IHasher>? hasherOf)
    {
        var grain = row.StateName.Contains('[', StringComparison.Ordinal) ? _grains.ClassOf($"{type}") : null;
        var named = grain is not null && row.IsNamedAfter(grain) ? row with { StateName = grain.FullName! } : row;
        return named.IdsOf(type, _classes.KeysOf(type), hasherOf);
    }

    // The name of an event-sourced grain's state has the type arguments, though not the assembly of a generic one.
    private IEnumerable<GrainType> TypesNamedBy(AdoNetRow row) =>
        from state in TypeName.TryParse(row.StateName, out var name) && name.IsConstructedGenericType
            ? _byName[name.GetGenericTypeDefinition().FullName]
            : []
        let grain = state.GrainClass?.Assembly.GetType(row.StateName)
        where grain is not null
        select TypeOf(grain);

    private IEnumerable<GrainType> TypesOf(AdoNetRow row)
    {
        var stored = TypeName.TryParse(row.ClassName, out _) ? Type.GetType(row.ClassName) : null;
        var named = _byName[row.StateName].ToList();
        var scalars = named.FindAll(static state => StoredClassFit.MayBeScalar(state.StateClass));
        var types = TypesNamedBy(row).ToList();
        foreach (var state in row.IsScalar && scalars.Count > 0 ? scalars : named)
        {
            var arguments = new Dictionary<Type, Type>();
            if (
                (stored is null || StoredClassFit.Fits(state.StateClass, stored, arguments))
                && Close(state, arguments) is { } type
            )
            {
                types.Add(type);
            }
        }

        // Once some types of a generic grain are declared, they stand for it, unless the row fits nothing else.
        var closed = types.FindAll(type =>
            !named.Exists(one => $"{one.GrainType}".StartsWith($"{type}[", StringComparison.Ordinal))
        );
        return (closed is [] ? types : closed).Distinct();
    }

    // The type stays open if the row does not tell all arguments.
    private GrainType? Close(RaftMovedState state, Dictionary<Type, Type> arguments)
    {
        if (
            state.GrainClass is not { IsGenericTypeDefinition: true } open
            || !open.GetGenericArguments().All(arguments.ContainsKey)
        )
        {
            return state.GrainType;
        }

        try
        {
            return TypeOf(open.MakeGenericType([.. open.GetGenericArguments().Select(one => arguments[one])]));
        }
        catch (ArgumentException)
        {
            // The stored class breaks a constraint, so the row is not of this grain class.
            return null;
        }
    }

    private GrainType TypeOf(Type grain) =>
        context.Services.GetRequiredService<GrainTypeResolver>().GetGrainType(grain);

    // The move itself reports the states that it cannot read, and asks the other providers for theirs.
    private async ValueTask<bool> MayExistAsync(RaftStateId id, CancellationToken token)
    {
        try
        {
            return !_classes.IsKnown(id)
                || await IsForeignAsync(id, token)
                || (await _classes.Find(id).Class.ReadAsync(context.Move.Other, id, token)).Exists;
        }
        catch (RaftUnavailableException)
        {
            return true;
        }
    }

    // The row has no grain type, so it would be copied under any that is declared, also a mistyped one.
    private void RequireReader(RaftStateId id)
    {
        var declared = context.Move.Declared;
        if (
            !declared.IsOutward
            && IsAccepted(id) is not false
            && _checked.Add((id.GrainId.Type, id.StateName))
            && declared.States.Exists(one => (one.GrainType, one.StateName) == (id.GrainId.Type, id.StateName))
            && !HasReader(id)
        )
        {
            throw new RaftException(
                $"{nameof(RaftMove.WithState)} declares the state '{id.StateName}' for the grain type "
                    + $"'{id.GrainId.Type}', but no silo has such a grain with that class of state. Write the type as "
                    + "GetGrainId().Type prints it. If no grain has the state, remove the declaration."
            );
        }
    }

    private bool HasReader(RaftStateId id)
    {
        var type = id.GrainId.Type;
        if (_grains.ClassOf($"{type}") is { } grain)
        {
            return !grain.IsGenericType
                || (
                    !grain.ContainsGenericParameters
                    && TypeOf(grain) == type
                    && (id.StateName == grain.FullName || id.StateName.Split('[')[0] != grain.FullName!.Split('[')[0])
                    && StateTypeResolver
                        .StatesOf(grain, context.Services)
                        .Where(one => one.Name == id.StateName && one.Provider == context.Move.Provider)
                        .All(one => one.Type == _classes.Find(id).Class.Type)
                );
        }

        var open = GrainType.Create($"{type}".Split('[')[0]);
        var manifests = context.Services.GetRequiredService<IClusterManifestProvider>();
        return !manifests.LocalGrainManifest.Grains.ContainsKey(open)
            && manifests.Current.AllGrainManifests.Any(one => one.Grains.ContainsKey(open));
    }

    // Null without a rule.
    private bool? IsAccepted(RaftStateId id) =>
        context.Move.Declared.OwnerRuleOf(id)?.Invoke(context.Move.RestoreKey(id).GrainId);

    private async ValueTask<bool> IsForeignAsync(RaftStateId id, CancellationToken token) =>
        _classes.IsKnown(id) && !await _providers.LeadsHereAsync(id, token);

    // Each of the move's own states needs a rule. A row that they all disown must be another provider's, which the move
    // checks. Otherwise it would be lost without a word.
    private async ValueTask<RaftStateId[]> ChooseAsync(IEnumerable<RaftStateId> fitting)
    {
        RaftStateId[] all = [.. fitting.Distinct()];
        if (all is not [var first, _, ..])
        {
            return all;
        }

        var owners = Array.FindAll(all, id => IsAccepted(id) is true);
        var others = Array.FindAll(all, id => IsAccepted(id) is null);
        var isDecided = await others.ToAsyncEnumerable().AllAsync(IsForeignAsync, cancellationToken);
        if (isDecided && owners.Length + others.Length > 0)
        {
            return owners is [] ? [await FindServedAsync(others)] : owners;
        }

        var types = all.Select(static id => $"{id.GrainId.Type}").Order(StringComparer.Ordinal);
        return
        [
            first with
            {
                GrainId = GrainId.Create(string.Join(StateTypeResolver.Alternative, types), $"{first.GrainId.Key}"),
            },
        ];
    }

    // The move checks the last one itself.
    private ValueTask<RaftStateId> FindServedAsync(RaftStateId[] foreign) =>
        foreign[..^1].ToAsyncEnumerable().FirstOrDefaultAsync(_providers.ServesAsync, foreign[^1], cancellationToken);
}
