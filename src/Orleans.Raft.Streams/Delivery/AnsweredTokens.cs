using System.Runtime.CompilerServices;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Makes the agent of Orleans 10.3 continue from a subscriber's token as later agents do.</summary>
/// <remarks>
/// A subscriber answers with a token when it is asked for one, or when a delivery is not the one that it expects. The agent
/// opens a cursor at that token. Later agents then pass the token's own event if the subscriber has it. That of 10.3
/// passes nothing after a question, and one batch after a delivery, whichever that is. It would drop an event if the token
/// is that of an empty batch, or if the subscriber has asked for the token's event. So its cursor ignores that move, and
/// passes the token's event itself. The agent hands the cache the very token of the answer, which identifies the case.
/// </remarks>
internal sealed class AnsweredTokens
{
    // Weak, because an agent that stops opens no cursor.
    private readonly ConditionalWeakTable<StreamSequenceToken, Answer> _answers = [];

    /// <summary>The agent is about to get a subscriber's answer.</summary>
    public void Add(object? answer, Guid subscription, bool isOfDelivery)
    {
        if (
            answer is not null
            && !StartPositions.Exist
            && OrleansStreaming.ReadAnswer(answer, subscription) is ({ } token, var hasEvent)
        )
        {
            _answers.AddOrUpdate(token, new Answer(hasEvent, isOfDelivery));
        }
    }

    /// <summary>Prepares a cursor that the agent has opened at a token.</summary>
    public StreamCursor Adapt(StreamCursor cursor, StreamSequenceToken? token)
    {
        if (token is not null && _answers.Remove(token, out var answer))
        {
            cursor.PassesAsked = answer.HasEvent;
            cursor.IgnoresMove = answer.IsOfDelivery;
        }

        return cursor;
    }

    private sealed record Answer(bool HasEvent, bool IsOfDelivery);
}
