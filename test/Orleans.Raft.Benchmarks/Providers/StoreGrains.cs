using Orleans.Raft.Benchmarks.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>State in Redis as it is without a configuration file: in memory, a snapshot now and then.</summary>
[GrainType("redis-state")]
internal sealed class RedisStateGrain([PersistentState("state", "redis")] IPersistentState<BenchmarkState> state)
    : StateGrain(state);

/// <summary>State in a Redis that syncs its log before each answer.</summary>
[GrainType("redis-synced-state")]
internal sealed class SyncedRedisStateGrain(
    [PersistentState("state", "redis-synced")] IPersistentState<BenchmarkState> state
) : StateGrain(state);

/// <summary>State in PostgreSQL as it is without changes: each commit is synced.</summary>
[GrainType("postgresql-state")]
internal sealed class PostgreSqlStateGrain(
    [PersistentState("state", "postgresql")] IPersistentState<BenchmarkState> state
) : StateGrain(state);

/// <summary>State in Raft groups, the grain beside its group's leader.</summary>
[GrainType("raft-placed-state")]
[RaftPlacement("state", "raft")]
internal sealed class PlacedStateGrain([PersistentState("state", "raft")] IPersistentState<BenchmarkState> state)
    : StateGrain(state);

/// <summary>State in 64 Raft groups.</summary>
[GrainType("raft-64-state")]
internal sealed class Raft64StateGrain([PersistentState("state", "raft-64")] IPersistentState<BenchmarkState> state)
    : StateGrain(state);

/// <summary>State in 256 Raft groups.</summary>
[GrainType("raft-256-state")]
internal sealed class Raft256StateGrain([PersistentState("state", "raft-256")] IPersistentState<BenchmarkState> state)
    : StateGrain(state);

/// <summary>State in a PostgreSQL whose commits wait until a standby has synced them too.</summary>
[GrainType("postgresql-standby-state")]
internal sealed class StandbyStateGrain(
    [PersistentState("state", "postgresql-standby")] IPersistentState<BenchmarkState> state
) : StateGrain(state);

/// <summary>State in three members of etcd.</summary>
[GrainType("etcd-state")]
internal sealed class EtcdStateGrain([PersistentState("state", "etcd")] IPersistentState<BenchmarkState> state)
    : StateGrain(state);
