namespace Orleans.Raft.Wire;

/// <summary>The error for silos with different versions of the protocol.</summary>
internal static class ProtocolVersions
{
    /// <summary>Describes which silo has which version, and the remedy.</summary>
    /// <param name="silo">The other silo.</param>
    /// <param name="version">Its version; 0 where it sends none, as the first version does.</param>
    public static string Describe(string silo, int version) =>
        $"The silo {silo} has version {Math.Max(version, 1)} of the protocol between silos, this one version "
        + $"{ChannelCodec.ProtocolVersion}. Silos of two versions can't run in one cluster: stop all silos, upgrade "
        + "them, and start them again. Their data stays.";
}
