using System.Net;
using System.Security.Cryptography;
using System.Text;

namespace Orleans.Raft;

/// <summary>
/// How the tool finds the token that a silo on its machine has generated (docs/safety/console.md#the-generated-token).
/// <para>
/// Only the silo knows its data directory. So a tool without a token sends a random challenge, and the silo's rejection
/// names the token's file. The file system then decides whether the tool's user may read it. Any process could listen
/// on a local port and name that file, so the rejection also proves that its sender knows the token. The proof covers
/// the address and the port, so that it can't be passed on from another one.
/// </para>
/// </summary>
internal static class TokenDiscovery
{
    public const string FileName = "admin-token";

    public const string ChallengeHeader = "Raft-Token-Challenge";

    /// <summary>The folder that has the file, escaped as in a URL.</summary>
    public const string FolderHeader = "Raft-Token-Folder";

    public const string ProofHeader = "Raft-Token-Proof";

    /// <summary>The hexadecimal digits of a token or a challenge.</summary>
    public const int Length = 64;

    public static string Prove(string token, string challenge, IPAddress address, int port)
    {
        var place = new IPEndPoint(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, port);
        return Convert.ToHexString(
            HMACSHA256.HashData(Encoding.UTF8.GetBytes(token), Encoding.UTF8.GetBytes($"{place} {challenge}"))
        );
    }

    /// <summary>The token in a folder; null if the file has anything else.</summary>
    /// <exception cref="IOException">The file is missing or can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">It belongs to another user.</exception>
    public static string? Read(string folder)
    {
        // The size also rules out a pipe or a device, whose reading might never end.
        var file = new FileInfo(Path.Combine(folder, FileName));
        return file.Length is Length or Length + 1 && File.ReadAllText(file.FullName).Trim() is { Length: Length } token
            ? token
            : null;
    }
}
