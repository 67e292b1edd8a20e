using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The metadata store with the sections about backups.</summary>
internal sealed class BackupMetadataStore(IFeatureHost raft, IOptions<RaftBackupOptions> options)
    : MetadataStore<BackupMetadata>(raft, options.Value.WaitForRestore);
