using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Notes;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The ledger with the sections about backups.</summary>
internal sealed class BackupLedger(LocalRaft raft, IOptions<RaftBackupOptions> options)
    : Ledger<BackupNotes>(raft, options.Value.WaitForRestore);
