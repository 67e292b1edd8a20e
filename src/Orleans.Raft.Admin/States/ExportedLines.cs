using System.Runtime.InteropServices;
using System.Text.Json;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>
/// Makes the lines of an export or of the state feed, each of which imports to an equal state. JSON can hold less than a
/// serializer does, and that depends on the value: an object may be shared, or be of a derived class. So each value is
/// imported on trial, and the line gets the stored bytes unless the result is equal.
/// </summary>
internal sealed class ExportedLines(GrainKeys keys)
{
    // For the other fields of a line.
    private const int FieldBytes = 256 << 10;

    private readonly LineClasses _classes = new(keys.Services);
    private readonly Dictionary<(string Provider, string Type, string Name), Classes> _kinds = [];

    public StateValueView Of(StateView view, RaftStateRecord record)
    {
        var (shownClass, stored, sourced) = ClassesOf(view);
        var shown = StateValueView.Of(view, record, shownClass);
        if (shown.Value is not { } value)
        {
            return shown;
        }

        if (sourced is { IsTransactional: false } && sourced.TryRead(record) is { } whole)
        {
            shown = shown with { Version = sourced.VersionOf(whole) };
        }

        var room = _classes.MaxLineBytesOf(view.Provider) - FieldBytes - JsonMarshal.GetRawUtf8Value(value).Length;
        if (room > 0 && Restores(view, stored, value, record))
        {
            return shown with { Payload = null };
        }

        var base64Bytes = record.Payload.Length / 3 * 4;
        return room > base64Bytes
            ? shown
            : shown with
            {
                Value = null,
                Note = "The state's JSON is too long for a line.",
            };
    }

    private Classes ClassesOf(StateView view)
    {
        var kind = (view.Provider, view.Type, view.Name);
        if (!_kinds.TryGetValue(kind, out var classes))
        {
            var shown = StateJson.ClassOf(keys.ClassOf(view.Type), view.Name, keys.Services);
            var stored = Array.Find(_classes.AllOf(view.Type), one =>
                one.StateName == kind.Name && one.Provider == kind.Provider
            );
            classes = new(shown, stored, StoredClass.Of(stored?.Type));
            _kinds[kind] = classes;
        }

        return classes;
    }

    private bool Restores(StateView view, ImportedClass? stored, JsonElement value, RaftStateRecord record)
    {
        if (stored is null)
        {
            // Without a class, an import takes the value as the stored text.
            return !record.SerializerId.IsBinary && StateJson.TryParse(record.Payload) is not null;
        }

        // Only the bytes have the form of an earlier version.
        var writer = _classes.SerializersOf(view.Provider).Of(record.SerializerId);
        if (writer.For(stored.Type).Version != writer.Version)
        {
            return false;
        }

        return _classes.ConverterOf(stored.Content?.PropertyType ?? stored.Type, writer).Restores(value, record);
    }

    /// <summary>The classes of the states of one grain type under one name.</summary>
    /// <param name="Shown">That of their JSON.</param>
    /// <param name="Imported">That which an import gives them; null if no grain class declares them.</param>
    /// <param name="Wrapper">Orleans' class around them; null if they have none.</param>
    private sealed record Classes(ShownClass Shown, ImportedClass? Imported, StoredClass? Wrapper);
}
