using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Notes;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The ledger with the sections about backups.</summary>
internal sealed class BackupLedger(IFeatureHost raft, IOptions<RaftBackupOptions> options)
    : Ledger<BackupNotes>(raft, options.Value.WaitForRestore);
