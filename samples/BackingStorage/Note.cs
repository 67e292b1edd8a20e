using Orleans.Runtime;

namespace BackingStorage;

/// <summary>A grain with one text.</summary>
public interface INote : IGrainWithStringKey
{
    /// <summary>Stores the text, and returns its ETag.</summary>
    Task<string> WriteAsync(string text);

    /// <summary>Reads the text from the storage, and not from the grain's memory.</summary>
    Task<string> ReadAsync();
}

/// <summary>What a note stores.</summary>
[GenerateSerializer]
public sealed class NoteState
{
    /// <summary>The text.</summary>
    [Id(0)]
    public string Text { get; set; } = "";
}

/// <inheritdoc cref="INote"/>
public sealed class Note([PersistentState("note")] IPersistentState<NoteState> note) : Grain, INote
{
    /// <inheritdoc/>
    public async Task<string> WriteAsync(string text)
    {
        note.State.Text = text;
        await note.WriteStateAsync();
        return note.Etag!;
    }

    /// <inheritdoc/>
    public async Task<string> ReadAsync()
    {
        await note.ReadStateAsync();
        return note.State.Text;
    }
}
