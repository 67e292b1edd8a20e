namespace Orleans.Raft.Storage.Engine;

/// <summary>An option whose default depends on the machine, and which therefore remembers whether it was set.</summary>
/// <remarks>
/// .NET's configuration binder assigns every property, also those without a key: it reads the value and writes it
/// back. So writing the value that was just read leaves the option as it was.
/// </remarks>
/// <param name="usual">The value that is shown while none is set.</param>
internal sealed class SizeOption(long usual)
{
    private bool _wasRead;

    /// <summary>The value that was set; null if none was.</summary>
    public long? Chosen { get; private set; }

    public long Read()
    {
        _wasRead = true;
        return Chosen ?? usual;
    }

    public void Write(long value)
    {
        if (!_wasRead || value != usual || Chosen is not null)
        {
            Chosen = value;
        }

        _wasRead = false;
    }
}
