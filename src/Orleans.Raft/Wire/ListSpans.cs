using System.Runtime.InteropServices;

namespace Orleans.Raft.Wire;

/// <summary>Goes through Core's lists without the enumerator that their interface allocates.</summary>
internal static class ListSpans
{
    /// <summary>The items. The list must not change while they are used.</summary>
    public static ReadOnlySpan<T> AsSpan<T>(this IReadOnlyList<T> items) =>
        items switch
        {
            List<T> list => CollectionsMarshal.AsSpan(list),
            T[] array => array,
            _ => items.ToArray(),
        };
}
