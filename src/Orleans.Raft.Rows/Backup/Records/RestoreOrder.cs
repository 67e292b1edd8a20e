namespace Orleans.Raft.Storage.Backup;

/// <summary>The order in which a family's groups take records fastest: by their ranks, and then by their keys.</summary>
/// <param name="Name">Equal names mean equal ranks.</param>
/// <param name="RankOf">A record's rank; null for one that follows all others, in the order of the backup.</param>
internal sealed record RestoreOrder(string Name, Func<RaftStateRecord, ushort?> RankOf);
