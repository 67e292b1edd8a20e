using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// An array of C strings in UTF-8. The generated marshalling of a <c>string[]</c> sometimes throws an
/// <see cref="OverflowException"/> in this assembly, whose arithmetic is checked.
/// </summary>
/// <param name="texts">The strings.</param>
internal sealed class NativeTexts(params IEnumerable<string> texts) : IDisposable
{
    public nint[] Pointers { get; } = [.. texts.Select(Marshal.StringToCoTaskMemUTF8)];

    public void Dispose() => Array.ForEach(Pointers, Marshal.FreeCoTaskMem);
}
