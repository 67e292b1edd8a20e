using System.Collections.Concurrent;
using System.Reflection;
using System.Text;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Reads a state back before it is written, and compares the copy with it.</summary>
/// <remarks>
/// Many losses depend on the values: a subclass that the serializer takes for its base, a zero that it omits, a key
/// that it takes for its own, a depth that it writes and does not read. No rule predicts them all, so each write is
/// tried. The exception is a class whose types show that the binary serializer stores it exactly, as most classes do.
/// </remarks>
/// <param name="contract">Knows the serializer's rules; null for a serializer of the application.</param>
/// <param name="transient">The members that are not meant to be stored.</param>
internal sealed class ValueCheck(Contract? contract, ICollection<string> transient) : IComparisonRules
{
    private readonly ConcurrentDictionary<Type, bool> _needsNoTry = new();

    // The members that the comparison does not treat like others, by their full names.
    private readonly ConcurrentDictionary<string, Leeway> _leeway = new();

    // The classes that have been explored, and whether their objects have an identity.
    private readonly ConcurrentDictionary<Type, bool> _explored = new();

    // What UTF-8 has in place of half a surrogate pair. It can make two keys of a dictionary the same.
    private static ReadOnlySpan<byte> ReplacedCharacter => "\uFFFD"u8;

    /// <summary>The members that a write would lose or change, each with its path; null if there are none.</summary>
    /// <exception cref="Exception">The serializer can't read the payload.</exception>
    public SortedDictionary<string, string>? FindLost<T>(T state, StateSerializer writer, BinaryData payload)
    {
        // A conversion back may lose any value.
        var isConverted = writer.Version != StateVersions.Of<T>();
        var needsNoTry = _needsNoTry.GetOrAdd(typeof(T), static (type, self) => self.NeedsNoTry(type), this);
        if (needsNoTry && !isConverted && payload.ToMemory().Span.IndexOf(ReplacedCharacter) < 0)
        {
            return null;
        }

        return FindChanged(state, writer.Deserialize<T>(new(payload.ToArray())));
    }

    /// <summary>The same for the conversion to the written version and back, without the serializer.</summary>
    public SortedDictionary<string, string>? FindLostByConversion<T>(T state, StateSerializer writer)
    {
        var earlier = writer.Conversions.Down(state, writer.Version, typeof(T));
        return FindChanged(state, (T?)writer.Conversions.Up(earlier, writer.Version, typeof(T)));
    }

    /// <inheritdoc/>
    public bool IsTransient(string member) =>
        transient.Contains(member) || _leeway.GetValueOrDefault(member) is Leeway.Transient;

    /// <inheritdoc/>
    /// <remarks>No hook turns an object into its base class.</remarks>
    public bool IsOnPurpose(string member, object? original, object? copy) =>
        _leeway.GetValueOrDefault(member) switch
        {
            // Half a surrogate pair is no character, and becomes U+FFFD as in any grain call.
            _ when original is string text && Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text)).Equals(copy) =>
                true,
            Leeway.Upgraded => original is null || copy is null || original.GetType() == copy.GetType(),
            Leeway.Filled => original is null || InitialValues.IsDefault(original, original.GetType()),
            _ => false,
        };

    /// <inheritdoc/>
    public bool HasIdentity(Type type) => _explored.GetValueOrDefault(type);

    /// <inheritdoc/>
    public void Explore(Type type)
    {
        if (_explored.ContainsKey(type))
        {
            return;
        }

        var ignored = DeclaredStates
            .BasesOf(type)
            .Prepend(type)
            .Where(StateComparison.IsOfApplication)
            .SelectMany(static level => level.GetFields(StateComparison.Own))
            .Where(StateShapes.IsIgnored);
        var fields = contract?.FieldsOf(type);
        Allow(fields?.Filled ?? [], Leeway.Filled);
        Allow(fields?.Upgraded ?? [], Leeway.Upgraded);
        Allow(fields?.Temporary ?? [], Leeway.Transient);
        Allow(ignored, Leeway.Transient);
        _explored[type] = fields is { CanChange: true };
    }

    // Orleans' own classes are stored as Orleans means them to be.
    private bool NeedsNoTry(Type type) =>
        (!type.IsGenericType && StateComparison.IsOfOrleans(type))
        || (contract is BinaryContract && contract.IsExact(type));

    private SortedDictionary<string, string>? FindChanged<T>(T state, T copy)
    {
        var lost = StateComparison.FindChangedBy(this, state, copy);
        return lost.Count > 0 ? lost : null;
    }

    private void Allow(IEnumerable<FieldInfo> fields, Leeway leeway)
    {
        foreach (var name in fields.Select(StateComparison.FullNameOf))
        {
            _leeway.AddOrUpdate(name, leeway, (_, known) => known > leeway ? known : leeway);
        }
    }

    private enum Leeway
    {
        None,

        /// <inheritdoc cref="ClassFields.Filled"/>
        Filled,

        /// <inheritdoc cref="ClassFields.Upgraded"/>
        Upgraded,

        /// <summary>It is not meant to be stored.</summary>
        Transient,
    }
}
