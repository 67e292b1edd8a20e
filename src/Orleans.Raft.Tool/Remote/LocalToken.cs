using System.Net;

namespace Orleans.Raft.Tool;

/// <summary>The tool's side of <see cref="TokenDiscovery"/>.</summary>
internal static class LocalToken
{
    /// <summary>The token to which a silo's rejection leads, and the console that may get it; null if it names none.</summary>
    /// <exception cref="CommandException">The token can't be read, or is not that of this console.</exception>
    public static (string Token, Uri Console)? Find(Uri console, string challenge, HttpResponseMessage rejection)
    {
        if (
            !rejection.Headers.TryGetValues(TokenDiscovery.FolderHeader, out var folders)
            || !rejection.Headers.TryGetValues(TokenDiscovery.ProofHeader, out var proofs)
        )
        {
            return null;
        }

        // Windows would sign in to the server of a network path.
        var folder = Uri.UnescapeDataString(folders.First());
        if (
            !Path.IsPathFullyQualified(folder)
            || folder is ['/' or '\\', '/' or '\\' or '?', ..]
            || folder.Contains('\0')
        )
        {
            return null;
        }

        try
        {
            // The name localhost has two addresses, and another user's process may listen on the other one.
            IPAddress[] addresses = IPAddress.TryParse(console.IdnHost, out var literal)
                ? [literal]
                : [IPAddress.Loopback, IPAddress.IPv6Loopback];
            var token = TokenDiscovery.Read(folder);
            var proven = Array.Find(addresses, one =>
                token is not null && TokenDiscovery.Prove(token, challenge, one, console.Port) == proofs.First()
            );
            if (token is null || proven is null)
            {
                throw Refusal("is not known to belong to this port");
            }

            return (token, console.Scheme == "https" ? console : new UriBuilder(console) { Host = $"{proven}" }.Uri);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw Refusal("can't be read by this user on this machine");
        }

        CommandException Refusal(string reason) =>
            new(
                ExitCode.Unreachable,
                $"{console} needs a valid token. Its silo has one in {Path.Combine(folder, TokenDiscovery.FileName)}, which "
                    + $"{reason}. Run this command on the silo's machine, as its user and with its own address, or name the "
                    + "file or a copy with --token-file."
            )
            {
                Status = 401,
            };
    }
}
