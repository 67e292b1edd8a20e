using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;

namespace Orleans.Raft;

/// <summary>
/// The keys that follow from a secret (docs/safety/history.md#secret).
/// <para>
/// HKDF derives two ECDSA keys from the cluster's secret: one with which silos sign, and one for clients. A client's
/// secret is the clients' private key and the silos' public key, as text. Its owner can prove that it is a client and can
/// recognize a silo, but can neither sign as a silo nor compute the cluster's secret.
/// </para>
/// </summary>
internal sealed class ClusterSecret
{
    /// <summary>The length of each signature.</summary>
    public const int SignatureBytes = 2 * KeyBytes;

    private const string OfClient = "raft-client-";
    private const int KeyBytes = 32;
    private const int LeastLength = 32;
    private const int LeastPairs = 20;

    private readonly ECParameters _silo;
    private readonly ECParameters _client;

    /// <exception cref="FormatException">It begins like a client's secret, and is none.</exception>
    public ClusterSecret(string text)
    {
        Text = text;

        // A secret from a file often ends with a line break on one machine, and not on another.
        text = text.Trim();
        try
        {
            if (IsForClients(text))
            {
                var keys = Base64Url.DecodeFromChars(text.AsSpan(OfClient.Length)).Chunk(KeyBytes).ToArray();
                _client = keys is [var own, _, { Length: KeyBytes }] ? KeyOf(own) : throw new FormatException();
                _silo = new()
                {
                    Curve = ECCurve.NamedCurves.nistP256,
                    Q = new() { X = keys[1], Y = keys[2] },
                };
                ECDsa.Create(_silo).Dispose();
            }
            else
            {
                _client = Derive(text, "client"u8);
                _silo = Derive(text, "silo"u8);
            }
        }
        catch (Exception failure) when (failure is FormatException or CryptographicException)
        {
            throw new FormatException("It begins like a client's secret, but is cut off or damaged.", failure);
        }
    }

    /// <summary>The secret as it was configured.</summary>
    public string Text { get; }

    /// <summary>Whether this is only a client's secret.</summary>
    public bool IsOfClient => _silo.D is null;

    /// <summary>The secret to give to clients.</summary>
    public string ForClients =>
        OfClient + Base64Url.EncodeToString((byte[])[.. _client.D!, .. _silo.Q.X!, .. _silo.Q.Y!]);

    /// <summary>Whether it is too short, or repeats itself too much, to be random.</summary>
    public bool IsWeak => Text.Trim().Length < LeastLength || Text.Zip(Text.Skip(1)).Distinct().Count() < LeastPairs;

    /// <summary>Whether a text begins like a client's secret.</summary>
    public static bool IsForClients(string text) => text.TrimStart().StartsWith(OfClient, StringComparison.Ordinal);

    /// <summary>A new secret of 256 random bits.</summary>
    public static string New() => RandomNumberGenerator.GetHexString(2 * KeyBytes, lowercase: true);

    /// <summary>Signs as a silo if this is the cluster's secret, and otherwise as a client.</summary>
    public byte[] Sign(byte[] message)
    {
        using var key = ECDsa.Create(IsOfClient ? _client : _silo);
        return key.SignData(message, HashAlgorithmName.SHA256);
    }

    /// <summary>Whether the owner of the cluster's secret has signed a message.</summary>
    public bool IsSignedBySilo(byte[] message, byte[] signature) => Verify(_silo, message, signature);

    /// <summary>Whether the owner of a client's secret has signed a message.</summary>
    public bool IsSignedByClient(byte[] message, byte[] signature) => Verify(_client, message, signature);

    private static bool Verify(ECParameters signer, byte[] message, byte[] signature)
    {
        using var key = ECDsa.Create(signer with { D = null });
        return key.VerifyData(message, signature, HashAlgorithmName.SHA256);
    }

    private static ECParameters Derive(string text, ReadOnlySpan<byte> use)
    {
        var number = new byte[KeyBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, Encoding.UTF8.GetBytes(text), number, "Orleans.Raft ports 1"u8, use);

        // A private key must be below the order of the curve, which every number of 255 bits is.
        number[0] &= 0x7F;
        return KeyOf(number);
    }

    private static ECParameters KeyOf(byte[] number)
    {
        using var key = ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = number });
        return key.ExportParameters(includePrivateParameters: true);
    }
}
