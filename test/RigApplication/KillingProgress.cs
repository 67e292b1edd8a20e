using System.Diagnostics;
using Orleans.Raft;

namespace RigApplication;

/// <summary>Ends this process with SIGKILL when a restore reports its first written records.</summary>
internal sealed class KillingProgress : IProgress<RaftBackupProgress>
{
    public void Report(RaftBackupProgress value)
    {
        if (value.Message.StartsWith("Restoring", StringComparison.Ordinal))
        {
            using var own = Process.GetCurrentProcess();
            own.Kill();
        }
    }
}
