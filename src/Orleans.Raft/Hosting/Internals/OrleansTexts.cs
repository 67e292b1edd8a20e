namespace Orleans.Raft.Hosting;

/// <summary>
/// What Orleans tells only by a text. No check at the start can see these, so <c>OrleansAssumptionTests</c> compare them
/// with a running silo.
/// </summary>
internal static class OrleansTexts
{
    /// <summary>
    /// Code that runs in a silo outside any grain calls as the silo's hosted client, whose key is this prefix and the
    /// silo's address. An external client's key is a random number.
    /// </summary>
    public static ReadOnlySpan<byte> HostedClientPrefix => "hosted-"u8;

    /// <summary>Whether a call was rejected because its silo lacks the grain service.</summary>
    public static bool IsMissingService(OrleansMessageRejectionException rejection) =>
        rejection.Message.Contains("not active on this silo", StringComparison.Ordinal);
}
