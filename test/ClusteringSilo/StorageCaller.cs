using Orleans.Raft;
using Orleans.Runtime;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>What became of an operation on a grain storage.</summary>
/// <param name="Outcome">
/// <c>done</c>, <c>conflict</c>, <c>duplicate</c>, <c>failed</c> (not done, and never will be), <c>unknown</c>,
/// <c>lost</c> where the process died with it; anything else is an error that no caller should ever see.
/// </param>
/// <param name="ETag">The state's ETag afterwards; null for none.</param>
/// <param name="Text">What the state holds; null where there is no record.</param>
public readonly record struct ProviderAnswer(string Outcome, string? ETag, string? Text);

/// <summary>Calls a grain storage as Orleans does for a grain.</summary>
public static class StorageCaller
{
    private static readonly string Filling = new Random(1).GetHexString(20_000);

    /// <summary>
    /// Reads, writes or clears a state whose grain holds this ETag. A key is a grain's, with the state's name after a slash
    /// where it is another than "s". A state named "large" is filled to 20 KB, and each write edits it.
    /// </summary>
    public static async Task<ProviderAnswer> DoAsync(
        IGrainStorage storage,
        string verb,
        string key,
        string? etag,
        string? text
    )
    {
        var parts = key.Split('/');
        var (grain, name) = (GrainId.Create("note", parts[0]), parts.Length > 1 ? parts[1] : "s");
        var state = new GrainState<Note>
        {
            ETag = etag,
            State = new Note { Text = Fill(name, text ?? "") },
        };
        try
        {
            await (
                verb switch
                {
                    "read" => storage.ReadStateAsync(name, grain, state),
                    "write" => storage.WriteStateAsync(name, grain, state),
                    "clear" => storage.ClearStateAsync(name, grain, state),
                    _ => throw new ArgumentException($"There is no {verb}.", nameof(verb)),
                }
            );
            return new ProviderAnswer("done", state.ETag, state.RecordExists ? Strip(name, state.State!.Text) : null);
        }
        catch (InconsistentStateException)
        {
            return new ProviderAnswer("conflict", state.ETag, null);
        }
        catch (RaftException refusal) when (refusal.GetType().Name is "RaftDuplicateValueException")
        {
            // By its name, because earlier releases compile this file too.
            return new ProviderAnswer("duplicate", state.ETag, null);
        }
        catch (RaftException exception) when (!exception.Message.Contains(" bytes: ", StringComparison.Ordinal))
        {
            // The error for a damaged state is not among these.
            return new ProviderAnswer("failed", state.ETag, null);
        }
        catch (OutcomeUnknownException)
        {
            // The state's ETag now names the lost operation, too.
            return new ProviderAnswer("unknown", state.ETag, null);
        }
        catch (Exception exception)
        {
            // Reported, and judged by whoever asked: the contract knows no other errors here.
            return new ProviderAnswer(
                $"{exception.GetType().Name}:{exception.Message.Replace(' ', '_').ReplaceLineEndings("_")}",
                state.ETag,
                null
            );
        }
    }

    private static string Fill(string name, string text) =>
        name == "large" ? Filling.Insert(text.Sum(static letter => 997 * letter) % Filling.Length, $"|{text}|") : text;

    private static string Strip(string name, string stored) =>
        name != "large" ? stored
        : stored.Split('|') is [_, var text, _] && stored == Fill(name, text) ? text
        : throw new InvalidDataException("A large state has other bytes than were written.");
}
