namespace Orleans.Raft;

/// <summary>The ports of a silo. The numbers are signed in handshakes.</summary>
internal enum PortKind : byte
{
    Silo = 1,
    Gateway,
    Clustering,
}

/// <summary>What each end of a secured connection says about itself.</summary>
/// <param name="IsSilo">False for a client.</param>
/// <param name="IsProbe">The dialing end only wants the other's hello, and closes the connection then.</param>
/// <param name="HasSecret">Whether it has a secret.</param>
/// <param name="Best">The strongest protection that it has.</param>
/// <param name="Policy">The least that it accepts.</param>
internal sealed record PortHello(bool IsSilo, bool IsProbe, bool HasSecret, Protection Best, PortPolicy Policy)
{
    public const int Length = 7;

    public static PortHello Read(ReadOnlySpan<byte> bytes) =>
        new(
            bytes[0] != 0,
            bytes[1] != 0,
            bytes[2] != 0,
            (Protection)bytes[3],
            new((Protection)bytes[4], (Protection)bytes[5], (SecretUse)bytes[6])
        );

    public byte[] ToBytes() =>
        [
            Convert.ToByte(IsSilo),
            Convert.ToByte(IsProbe),
            Convert.ToByte(HasSecret),
            (byte)Best,
            (byte)Policy.Silos,
            (byte)Policy.Clients,
            (byte)Policy.Secret,
        ];
}
