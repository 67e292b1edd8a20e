using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft backup verify</c> for a <see cref="BackupPlace"/>, which needs no cluster.</summary>
internal static class LocalVerification
{
    private const string KeySources = $"--key-file or {KeyFiles.Variable}";

    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(Session session, string name, IRaftBackupSink sink, string[] keyFiles)
    {
        var keys = KeyFiles.Read(keyFiles, Environment.GetEnvironmentVariable(KeyFiles.Variable));
        var backup = await LocalBackupWork.RunAsync(session, async progress =>
        {
            if (keys.Count == 0)
            {
                return await sink.VerifyAsync(name, progress, session.Interrupted);
            }

            // If the backup exists, only a key can cause the exception below.
            await sink.GetCompleteAsync(name, session.Interrupted);
            try
            {
                return await sink.VerifyWithKeysAsync(name, keys, progress, session.Interrupted);
            }
            catch (RaftException exception)
            {
                throw new CommandException(
                    ExitCode.Failed,
                    $"{exception.Message} This command takes keys from {KeySources}."
                );
            }
        });

        var manifest = JsonSerializer.SerializeToNode(backup, JsonSerializerOptions.Web)!;
        var subject = RestorePointTexts.Subject(name);
        var holdings = RestorePointTexts.Holdings(backup, BackupCommand.Describe(manifest));
        var message = (backup.Encryption, keys.Count) switch
        {
            ({ } encryption, 0) =>
                $"{subject} is encrypted with the key '{encryption.Key}', and no key was given, so only "
                    + $"its checksums were compared. They match. Its manifest says that it has {holdings}. To authenticate it "
                    + $"and read its records, give its keys with {KeySources}.",
            _ => $"{subject} is intact. It has {holdings}.",
        };

        // In the form of the job that verifies a backup on a silo.
        return session.Show(
            new JsonObject
            {
                ["state"] = "succeeded",
                ["message"] = message,
                ["result"] = manifest,
                ["areRecordsRead"] = backup.Encryption is null || keys.Count > 0,
            },
            _ => session.Line(message)
        );
    }
}
