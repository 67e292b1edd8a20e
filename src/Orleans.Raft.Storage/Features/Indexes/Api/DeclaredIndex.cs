using System.Collections.Immutable;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>An index or expiry in this silo's options, with its grain type resolved.</summary>
internal sealed class DeclaredIndex(RaftIndex declaration, GrainType grainType)
{
    /// <summary>How the name of an expiry begins.</summary>
    public const string ExpiryPrefix = "expiry:";

    public string Name { get; } = declaration.GivenName ?? $"{ExpiryPrefix}{grainType}:{declaration.Target.StateName}";

    public int Version => declaration.VersionNumber;

    public GrainType GrainType => grainType;

    public string StateName => declaration.Target.StateName;

    public ImmutableArray<RaftIndexColumn> Columns => declaration.Columns;

    /// <summary>
    /// The span of an expiry; null for an index. An expiry's index key is the time to which it is added.
    /// </summary>
    public TimeSpan? Lifetime => declaration.Lifetime;

    /// <summary>
    /// Whether this is an expiry that counts from the last write. Its selectors yield nothing: the writer supplies
    /// <see cref="IndexKey.OfInstant"/>.
    /// </summary>
    public bool CountsFromLastWrite => declaration.CountsFromLastWrite;

    public RaftIndex Declaration => declaration;

    /// <summary>Its states, with the grain's class where the declaration names an interface.</summary>
    public IndexedState Target { get; init; } = declaration.Target;

    /// <summary>The class in which Orleans stores the state; null if it is stored as it is.</summary>
    public StoredClass? Wrapper { get; init; }

    /// <summary>
    /// The distinct index keys of a state as it is stored, in ascending order. A null state has none. A transactional
    /// one has those of its committed value and of all prepared ones (docs/safety/transactions.md#prepared-entries).
    /// </summary>
    /// <exception cref="RaftException">A selector threw, or a limit of one index is exceeded. The caller checks
    /// <see cref="IndexLimits.MaxEntries"/> for all indexes together.</exception>
    public byte[][] IndexKeysOf(GrainId grainId, object? state)
    {
        try
        {
            if (state is null || Wrapper is null)
            {
                return state is null ? [] : declaration.IndexKeysOf(state);
            }

            var indexKeys = new SortedSet<byte[]>(ValuesIn(state).SelectMany(declaration.IndexKeysOf), IndexKey.Order);

            // A state does not expire while a transaction needs its record. A selector must fail before the commit,
            // though.
            return Lifetime is not null && !Wrapper.IsSettled(state) ? [] : [.. indexKeys];
        }
        catch (Exception exception)
        {
            // Selectors are the application's code, and may throw anything.
            throw Failed(grainId, $"{exception.GetType().Name}: {exception.Message}", exception);
        }
    }

    /// <summary>Those index keys, with the values that their entries carry.</summary>
    /// <inheritdoc cref="IndexKeysOf(GrainId, object?)" path="/exception"/>
    public IndexKeyList ListOf(GrainId grainId, object? state)
    {
        var indexKeys = IndexKeysOf(grainId, state);
        if (indexKeys.Length == 0 || declaration.Included.IsEmpty)
        {
            return IndexKeyList.Of(indexKeys);
        }

        // Entries carry the last value, which is the committed one. A selector must fail before the commit, though.
        var included = ValuesIn(state!).Select(value => IncludedOf(grainId, value)).ToList();
        return IndexKeyList.Of(indexKeys, included[^1]);
    }

    /// <summary>The same for a stored state.</summary>
    /// <exception cref="RaftException">As for a state in memory, or the payload cannot be read.</exception>
    public IndexKeyList ListOf(RaftStateRecord record) =>
        CountsFromLastWrite ? default : ListOf(record.GrainId, StateOf(record));

    /// <summary>The encoded values that the entries of a state without its <see cref="Wrapper"/> carry.</summary>
    /// <exception cref="RaftException">A selector threw.</exception>
    public byte[] IncludedOf(GrainId grainId, object value)
    {
        try
        {
            return declaration.IncludedOf(value);
        }
        catch (Exception exception)
        {
            throw Failed(grainId, $"{exception.GetType().Name}: {exception.Message}", exception);
        }
    }

    /// <summary>The list of the committed value in a <see cref="Wrapper"/>.</summary>
    /// <exception cref="RaftException">A selector threw.</exception>
    public IndexKeyList CommittedListOf(GrainId grainId, object stored) =>
        new DeclaredIndex(declaration, grainType).ListOf(grainId, Wrapper!.ValueOf(stored));

    /// <summary>The index keys of the committed value in a <see cref="Wrapper"/>.</summary>
    /// <exception cref="RaftException">A selector threw.</exception>
    public List<byte[]> CommittedKeysOf(GrainId grainId, object stored) =>
        [.. new DeclaredIndex(declaration, grainType).IndexKeysOf(grainId, Wrapper!.ValueOf(stored))];

    /// <summary>The index keys of a stored state.</summary>
    /// <exception cref="RaftException">As for a state in memory, or the payload cannot be read.</exception>
    public byte[][] IndexKeysOf(RaftStateRecord record) =>
        CountsFromLastWrite ? [] : IndexKeysOf(record.GrainId, StateOf(record));

    /// <summary>Deserializes a stored state, as its <see cref="Wrapper"/> if it has one.</summary>
    /// <exception cref="RaftException">The payload cannot be read.</exception>
    public object? StateOf(RaftStateRecord record)
    {
        try
        {
            return Wrapper is null ? declaration.StateOf(record) : Wrapper.Read(record);
        }
        catch (Exception exception)
        {
            // So are serializers.
            var type = declaration.Target.StateType.Name;
            throw Failed(record.GrainId, $"It cannot be read as {type}: {exception.Message}", exception);
        }
    }

    /// <summary>Whether a state has an entry with an index key, and that entry's whole values pass a check.</summary>
    /// <exception cref="RaftException">A selector threw.</exception>
    public bool HasEntry(GrainId grainId, object? state, ReadOnlyMemory<byte> indexKey, Func<object?[], bool> check)
    {
        try
        {
            return state is not null
                && declaration
                    .ValuesOf(state)
                    .Any(values => check(values) && indexKey.Span.SequenceEqual(IndexKey.Encode(Columns, values)));
        }
        catch (Exception exception)
        {
            throw Failed(grainId, $"{exception.GetType().Name}: {exception.Message}", exception);
        }
    }

    public override string ToString() => $"'{Name}' (version {Version})";

    /// <summary>The error for a state that the index cannot take.</summary>
    public RaftException Failed(GrainId grainId, string reason, Exception? cause)
    {
        var grain = grainId.ToString() is { Length: > 200 } text ? $"{text.AsSpan(0, 200)}…" : grainId.ToString();
        return new RaftException($"Index {this} cannot take state '{StateName}' of grain {grain}. {reason}", cause);
    }

    private IEnumerable<object> ValuesIn(object state) =>
        Wrapper is null ? [state] : Wrapper.PreparedOf(state).Append(Wrapper.ValueOf(state)).OfType<object>();
}
