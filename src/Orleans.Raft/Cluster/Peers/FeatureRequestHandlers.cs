using System.Collections.Concurrent;
using Orleans.Raft.Wire;
using Question = Orleans.Raft.Wire.PeerRequest.QuestionOneofCase;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The table through which the features of a silo answer other silos. A feature adds its kind of question to
/// <c>peers.proto</c>, and sets a handler for it before the silo starts. The table outlives a renewal of the stores.
/// </summary>
internal sealed class FeatureRequestHandlers
{
    // The first handlers answer for a silo that lacks the feature, where the asking silo must tell that from a failure.
    private readonly ConcurrentDictionary<Question, Func<PeerRequest, Task<PeerAnswer>>> _handlers = new()
    {
        [Question.Backup] = static _ => Task.FromResult(new PeerAnswer { Backup = new() }),
        [Question.Expiry] = static _ => Task.FromResult(new PeerAnswer { Expiry = new() }),
        [Question.Index] = static _ => Task.FromResult(new PeerAnswer { DeclaresIndex = false }),
        [Question.Move] = static _ => Task.FromResult(new PeerAnswer { Move = "" }),
    };

    /// <summary>Sets or replaces the handler of a kind of question.</summary>
    public void Set(Question kind, Func<PeerRequest, Task<PeerAnswer>> handler) => _handlers[kind] = handler;

    /// <summary>The handler's answer; null if there is no handler. Exceptions of the handler reach the caller.</summary>
    /// <remarks>A handler runs on the thread pool, so that it never delays this silo's batches.</remarks>
    public async Task<PeerAnswer?> TryAnswerAsync(PeerRequest request) =>
        _handlers.TryGetValue(request.QuestionCase, out var handler) ? await Task.Run(() => handler(request)) : null;
}
