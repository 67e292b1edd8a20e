using System.Reflection.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Moves;

namespace Orleans.Raft.Migration;

/// <summary>
/// Finds the state that a row belongs to, among those that the silo's grain classes show. No provider stores that
/// without ambiguity: names and keys may contain the separators, and ADO.NET has no grain type. A row that fits several
/// states or none gets an id without a class, which the move reports (docs/internals/safety.md#move-keys).
/// </summary>
internal sealed class RowOwners(RaftMoveContext context)
{
    private readonly StateTypeResolver _classes = context.Move.Classes;
    private readonly Dictionary<(string Name, string Class, bool IsScalar), GrainType[]> _types = [];
    private readonly ILookup<string, RaftMovedState> _byName = context
        .States.Concat(context.Move.Classes.Generic)
        .ToLookup(static state => state.StateName);

    /// <summary>The ids for a row whose key has a state's name and the text of a grain id.</summary>
    /// <param name="grainFor">That text if the state has a given name; null if it cannot have that name.</param>
    /// <param name="likelyName">The name to report if no known state fits.</param>
    /// <param name="hasLostSigns">Whether the text has underscores for slashes.</param>
    public IEnumerable<RaftStateId> OfText(Func<string, string?> grainFor, string likelyName, bool hasLostSigns = false)
    {
        var separator = hasLostSigns ? '_' : '/';
        var found = Choose(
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
        return found is [] && grainFor(likelyName)?.Split(separator, 2) is [{ Length: > 0 } head, { Length: > 0 } key]
            ? [new(GrainId.Create(head, key), likelyName)]
            : found;
    }

    /// <summary>The ids for a row of ADO.NET, by its state's name and class, and the kind of its key.</summary>
    public IEnumerable<RaftStateId> OfRow(AdoNetRow row)
    {
        var shape = (row.StateName, row.ClassName, row.IsScalar);
        var keys = row.ReadKeys().ToList();
        var types = _types[shape] = _types.GetValueOrDefault(shape) ?? [.. TypesOf(row)];
        return keys.SelectMany(key =>
                Choose(
                    from type in types
                    let kind = _classes.KeysOf(type)
                    where kind == key.Kind || kind is KeyKind.String or KeyKind.Unknown
                    let number = key.Kind is KeyKind.Integer && kind is not KeyKind.String
                        ? key.Number.ToUpperInvariant()
                        : key.Number
                    select new RaftStateId(GrainId.Create(type, number + key.Suffix), row.StateName)
                )
            )
            .DefaultIfEmpty(new(GrainId.Create("unknown", keys[0].Number + keys[0].Suffix), row.StateName));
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

    // Whether a declared class fits a stored one. Records the type arguments for which it does.
    private static bool Fits(Type declared, Type stored, Dictionary<Type, Type> arguments) =>
        declared switch
        {
            { IsGenericParameter: true } => arguments.TryAdd(declared, stored) || arguments[declared] == stored,
            { ContainsGenericParameters: false } => declared.IsAssignableFrom(stored),
            { IsArray: true } => stored.IsArray
                && Fits(declared.GetElementType()!, stored.GetElementType()!, arguments),
            _ => stored.IsGenericType
                && declared.GetGenericTypeDefinition() == stored.GetGenericTypeDefinition()
                && declared
                    .GetGenericArguments()
                    .Zip(stored.GenericTypeArguments)
                    .All(one => Fits(one.First, one.Second, arguments)),
        };

    private IEnumerable<GrainType> TypesOf(AdoNetRow row)
    {
        var stored = TypeName.TryParse(row.ClassName, out _) ? Type.GetType(row.ClassName) : null;
        var named = _byName[row.StateName].ToList();
        var scalars = named.FindAll(static state =>
            state.StateClass is { IsValueType: true } or { IsGenericParameter: true }
            || state.StateClass == typeof(string)
        );
        foreach (var state in row.IsScalar && scalars.Count > 0 ? scalars : named)
        {
            var arguments = new Dictionary<Type, Type>();
            if ((stored is null || Fits(state.StateClass, stored, arguments)) && Close(state, arguments) is { } type)
            {
                yield return type;
            }
        }
    }

    private GrainType? Close(RaftMovedState state, Dictionary<Type, Type> arguments)
    {
        if (state.GrainClass is not { IsGenericTypeDefinition: true } open)
        {
            return state.GrainType;
        }

        if (!open.GetGenericArguments().All(arguments.ContainsKey))
        {
            var isDeclared = _byName[state.StateName]
                .Any(one => $"{one.GrainType}".StartsWith($"{state.GrainType}[", StringComparison.Ordinal));
            return isDeclared ? null : state.GrainType;
        }

        try
        {
            var closed = open.MakeGenericType([.. open.GetGenericArguments().Select(one => arguments[one])]);
            return context.Services.GetRequiredService<GrainTypeResolver>().GetGrainType(closed);
        }
        catch (ArgumentException)
        {
            // The stored class breaks a constraint, so the row is not of this grain class.
            return null;
        }
    }

    private bool HasRule(RaftStateId id) => _classes.IsForeign(id) || context.Move.Declared.OwnerRuleOf(id) is not null;

    private bool IsOwned(RaftStateId id) =>
        _classes.IsForeign(id) || context.Move.Declared.OwnerRuleOf(id)!(context.Move.RestoreKey(id).GrainId);

    // With rules, the move itself chooses. A row that they all disown would be lost without a word.
    private RaftStateId[] Choose(IEnumerable<RaftStateId> fitting)
    {
        RaftStateId[] all = [.. fitting.Distinct()];
        if (all is not [var first, _, ..] || (all.All(HasRule) && all.Any(IsOwned)))
        {
            return all;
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
}
