namespace Orleans.Raft;

/// <summary>
/// Tells whether the current code runs for the delivery of a Raft stream's event (docs/safety/events.md#cycles). The
/// flag is in the request context, so it also reaches the grains that a subscriber calls. It is never stored with an
/// event.
/// </summary>
internal static class DeliveryContext
{
    private const string Key = "orleans-raft-delivery";

    public static bool IsSet => RequestContext.Get(Key) is not null;

    public static void Set() => RequestContext.Set(Key, true);

    /// <summary>A request context without the flag.</summary>
    public static Dictionary<string, object>? Without(Dictionary<string, object>? context) =>
        context?.ContainsKey(Key) is true ? context.Where(static one => one.Key != Key).ToDictionary() : context;
}
