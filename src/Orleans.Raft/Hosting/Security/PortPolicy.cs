namespace Orleans.Raft;

/// <summary>What secures a connection, from weak to strong. The numbers travel in handshakes.</summary>
internal enum Protection : byte
{
    /// <summary>Only in a <see cref="PortPolicy"/>: nothing is known, so a process accepts only the best that it has.</summary>
    Unknown,
    Plain,
    Secret,
    Certificates,
}

/// <summary>Which processes must know the secret on the clustering port. The numbers travel in handshakes.</summary>
internal enum SecretUse : byte
{
    Unknown,

    /// <summary>Some silos have no secret.</summary>
    Optional,

    /// <summary>All silos have it by now, and clients may still lack it.</summary>
    Silos,
    All,
}

/// <summary>The least that a cluster's ports accept. Each part only rises, so two policies merge without a conflict.</summary>
/// <param name="Silos">For the silo port, and for changes of the membership table.</param>
/// <param name="Clients">For the gateway, and for reads of the membership table.</param>
/// <param name="Secret">Which processes must know the secret also where it is not what secures the connection.</param>
internal readonly record struct PortPolicy(Protection Silos, Protection Clients, SecretUse Secret = default)
{
    /// <summary>That of a cluster of which a silo speaks only plainly.</summary>
    public static PortPolicy Open => new(Protection.Plain, Protection.Plain);

    /// <summary>Whether clients may do with less than silos.</summary>
    public bool SparesClients => Clients < Silos || Secret is SecretUse.Silos;

    /// <summary>The stricter of each part.</summary>
    public PortPolicy Merge(PortPolicy other) =>
        new(
            other.Silos > Silos ? other.Silos : Silos,
            other.Clients > Clients ? other.Clients : Clients,
            other.Secret > Secret ? other.Secret : Secret
        );

    /// <summary>Reads what <see cref="ToString"/> has written. Anything else is the unknown policy, which opens nothing.</summary>
    public static PortPolicy Parse(string text) =>
        text.Trim().Split(' ') is [var silos, var clients, var secret]
        && Enum.TryParse<Protection>(silos, out var ofSilos)
        && Enum.TryParse<Protection>(clients, out var ofClients)
        && Enum.TryParse<SecretUse>(secret, out var use)
            ? new(ofSilos, ofClients, use)
            : default;

    /// <inheritdoc/>
    public override string ToString() => $"{Silos} {Clients} {Secret}";
}
