# promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m

tests:
  - name: The first failed write fires, although its series did not exist before
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x30
      - series: orleans_raft_proposal_latency_milliseconds_count{job="orleans-raft", instance="s1", family="raft", outcome="unknown"}
        values: _x10 1x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="RaftWritesFail"}', value: 1 }
      - expr: ALERTS
        eval_time: 20m
        exp_samples: []

  - name: Old failures do not fire when Prometheus starts, and a further one does
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x30
      - series: orleans_raft_read_latency_milliseconds_count{job="orleans-raft", instance="s1", family="raft", outcome="failed"}
        values: 7x10 8x20
    promql_expr_test:
      - expr: ALERTS
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="RaftReadsFail"}', value: 1 }

  - name: A lost majority and a full disk fire
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x5
      - series: orleans_raft_without_majority{job="orleans-raft", instance="s1", silo="s1"}
        values: 17x5
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="majority-lost"}
        values: 1x5
      - series: orleans_raft_disk_free_bytes{job="orleans-raft", instance="s1", silo="s1"}
        values: 140000000x5
      - series: orleans_raft_disk_size_bytes{job="orleans-raft", instance="s1", silo="s1"}
        values: 1000000000x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="RaftMajorityLost"}', value: 1 }
          - { labels: '{alertname="RaftDiskAlmostFull"}', value: 1 }

  - name: A lost catalog fires instead of the lost majorities
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x5
      - series: orleans_raft_without_majority{job="orleans-raft", instance="s1", silo="s1"}
        values: 17x5
      - series: orleans_raft_catalog_lost{job="orleans-raft", instance="s1", silo="s1"}
        values: 1x5
      - series: orleans_raft_membership_lost{job="orleans-raft", instance="s1", silo="s1"}
        values: 1x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="RaftCatalogLost"}', value: 1 }

  - name: A silo that is cut off advises no recovery while another has the majorities
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x5
      - series: orleans_raft_in_majority{job="orleans-raft", instance="s1", silo="s1", of="catalog"}
        values: 1x5
      - series: orleans_raft_in_majority{job="orleans-raft", instance="s1", silo="s1", of="membership"}
        values: 1x5
      - series: orleans_raft_without_majority{job="orleans-raft", instance="s3", silo="s3"}
        values: 17x5
      - series: orleans_raft_catalog_lost{job="orleans-raft", instance="s3", silo="s3"}
        values: 1x5
      - series: orleans_raft_membership_lost{job="orleans-raft", instance="s3", silo="s3"}
        values: 1x5
      - series: orleans_raft_membership_lost{job="orleans-raft", instance="s4", silo="s4"}
        values: 1x5
    promql_expr_test:
      - expr: ALERTS
        eval_time: 3m
        exp_samples: []

  - name: A lost membership table fires while the catalog works
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x5
      - series: orleans_raft_in_majority{job="orleans-raft", instance="s1", silo="s1", of="catalog"}
        values: 1x5
      - series: orleans_raft_in_majority{job="orleans-raft", instance="s1", silo="s1", of="membership"}
        values: 0x5
      - series: orleans_raft_membership_lost{job="orleans-raft", instance="s1", silo="s1"}
        values: 1x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="RaftMembershipLost"}', value: 1 }

  - name: Stores that have failed on running silos are critical, and advise no recovery
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x5
      - series: orleans_raft_without_majority{job="orleans-raft", instance="s1", silo="s1"}
        values: 17x5
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="restart-first"}
        values: 1x5
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="RaftProblem", severity="critical"}', value: 1 }

  - name: A cut link fires as a problem, and calls no silo unreachable
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x10
      - series: orleans_raft_lane_up{job="orleans-raft", instance="s1", silo="s1", peer="s3"}
        values: 0x10
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="link-cut"}
        values: 1x10
    promql_expr_test:
      - expr: count by (alertname, kind) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="RaftProblem", kind="link-cut"}', value: 1 }

  - name: So does a link for which no intermediary is found
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x10
      - series: orleans_raft_lane_up{job="orleans-raft", instance="s1", silo="s1", peer="s3"}
        values: 0x10
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="link-silent"}
        values: 1x10
    promql_expr_test:
      - expr: count by (alertname, kind) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="RaftProblem", kind="link-silent"}', value: 1 }

  - name: A silo whose pod is pending fires, although it is no target
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x10
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="silo-down"}
        values: 1x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="RaftSiloDown"}', value: 1 }

  - name: A cluster of which no silo answers fires
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 0x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="RaftClusterDown"}', value: 1 }

  - name: Damage fires beyond its repair, and a dispute fires
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x70
      - series: orleans_raft_damaged{job="orleans-raft", instance="s1", silo="s1"}
        values: 0 2 0x68
      - series: orleans_raft_disputed{job="orleans-raft", instance="s1", silo="s1"}
        values: 1x40 0x29
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="RaftReplicaDamaged"}', value: 1 }
          - { labels: '{alertname="RaftGroupDisputed"}', value: 1 }
      - expr: ALERTS
        eval_time: 65m
        exp_samples: []

  - name: The lack of a backup fires until there is one
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x80
      - series: orleans_raft_backup_age{job="orleans-raft", instance="s1", silo="s1"}
        values: 1800000000+60x70 0+60x9
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="RaftBackupOverdue"}', value: 1 }
      - expr: ALERTS
        eval_time: 75m
        exp_samples: []

  - name: A damaged backup fires at once, until it is repaired
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x20
      - series: orleans_raft_backup_damaged{job="orleans-raft", instance="s1", silo="s1"}
        values: 0x4 1x4 0x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="RaftBackupDamaged"}', value: 1 }
      - expr: ALERTS
        eval_time: 15m
        exp_samples: []

  - name: Overdue increments fire until one is taken
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x30
      - series: orleans_raft_backup_increments_overdue{job="orleans-raft", instance="s1", silo="s1"}
        values: 0x4 1x14 0x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="RaftIncrementsOverdue"}', value: 1 }
      - expr: ALERTS
        eval_time: 25m
        exp_samples: []

  - name: A stalled queue fires at once, and until it continues
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x10
      - series: orleans_raft_stream_stalled{job="orleans-raft", instance="s1", silo="s1", provider="events", queue="0", stream="orders/1"}
        values: 300+60x3 stale
    promql_expr_test:
      - expr: count by (alertname, stream) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="RaftStreamQueueStalled", stream="orders/1"}', value: 1 }
      - expr: ALERTS
        eval_time: 6m
        exp_samples: []

  - name: A stuck delivery fires at once, and its lag, its full queue and the outbox behind it follow
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x40
      - series: orleans_raft_stream_stuck{job="orleans-raft", instance="s1", silo="s1", provider="events", queue="0", id="0.7.0.1", stream="orders/1", subscriber="counter/1", token="7.0", error="No.", type="parcel"}
        values: 300+60x25 stale
      - series: orleans_raft_stream_lag_age{job="orleans-raft", instance="s1", silo="s1", provider="events", queue="0"}
        values: 300+60x25 0x14
      - series: orleans_raft_stream_fill{job="orleans-raft", instance="s1", silo="s1", provider="events", queue="0"}
        values: 0.5x5 1x19 0x14
      - series: orleans_raft_outbox_pending{job="orleans-raft", instance="s1", silo="s1", provider="shop"}
        values: 0x6 10+10x18 0x14
      - series: orleans_raft_stream_dead_letters{job="orleans-raft", instance="s1", silo="s1", provider="events", queue="0"}
        values: 0x25 1x5 0x8
    promql_expr_test:
      - expr: count by (alertname, stream, subscriber, token, error, type) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - labels: '{alertname="RaftStreamDeliveryStuck", stream="orders/1", subscriber="counter/1", token="7.0", error="No.", type="parcel"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RaftStreamDeliveryStuck"}', value: 1 }
          - { labels: '{alertname="RaftStreamLags"}', value: 1 }
          - { labels: '{alertname="RaftStreamQueueFull"}', value: 1 }
          - { labels: '{alertname="RaftOutboxPending"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="RaftStreamDeadLetters"}', value: 1 }
      - expr: ALERTS
        eval_time: 38m
        exp_samples: []

  - name: A busy outbox that keeps up does not fire
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x20
      - series: orleans_raft_outbox_pending{job="orleans-raft", instance="s1", silo="s1", provider="shop"}
        values: 40 90 60 70 95 30 80 85 50 99 20 60 70 40 90 55 65 75 35 80 90
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples: []

  - name: A certificate that is not renewed warns first, and is critical once it has expired
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x20
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="certificate-expires"}
        values: 1x9 stale
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="certificate-expired"}
        values: _x10 1x10
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RaftCertificateExpires", severity="warning"}', value: 1 }
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="RaftCertificateExpired", severity="critical"}', value: 1 }

  - name: A silo that is slow in every way fires each of those alerts
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x35
      - series: up{job="orleans-raft", instance="s2"}
        values: 0x35
      - series: orleans_raft_under_replicated{job="orleans-raft", instance="s1", silo="s1"}
        values: 3x35
      - series: orleans_raft_lane_up{job="orleans-raft", instance="s1", silo="s1", peer="s2"}
        values: 0x35
      - series: orleans_raft_faulted{job="orleans-raft", instance="s1", silo="s1"}
        values: 1x35
      - series: orleans_raft_disk_free_bytes{job="orleans-raft", instance="s1", silo="s1"}
        values: 18x35
      - series: orleans_raft_disk_size_bytes{job="orleans-raft", instance="s1", silo="s1"}
        values: 100x35
      - series: orleans_raft_log_oldest_write_milliseconds{job="orleans-raft", instance="s1", silo="s1"}
        values: 900x35
      - series: orleans_raft_proposal_latency_milliseconds_count{job="orleans-raft", instance="s1", silo="s1", family="raft", outcome="busy"}
        values: 0+9x35
      - series: orleans_raft_state_debt{job="orleans-raft", instance="s1", silo="s1"}
        values: 90x35
      - series: orleans_raft_lag{job="orleans-raft", instance="s1", silo="s1"}
        values: 20000x35
      - series: orleans_raft_groups{job="orleans-raft", instance="s1", silo="s1"}
        values: 3x35
      - series: orleans_raft_leader_changes_total{job="orleans-raft", instance="s1", silo="s1", change="lost"}
        values: 0+3x35
      - series: orleans_raft_problems{job="orleans-raft", instance="s1", silo="s1", kind="draining"}
        values: 1x35
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 32m
        exp_samples:
          - { labels: '{alertname="RaftSiloDown"}', value: 1 }
          - { labels: '{alertname="RaftCopiesLacking"}', value: 1 }
          - { labels: '{alertname="RaftPeerUnreachable"}', value: 1 }
          - { labels: '{alertname="RaftReplicaFaulted"}', value: 1 }
          - { labels: '{alertname="RaftDiskFilling"}', value: 1 }
          - { labels: '{alertname="RaftDiskHangs"}', value: 1 }
          - { labels: '{alertname="RaftOverloaded"}', value: 1 }
          - { labels: '{alertname="RaftStateStoreBehind"}', value: 1 }
          - { labels: '{alertname="RaftReplicaLags"}', value: 1 }
          - { labels: '{alertname="RaftLeadersUnstable"}', value: 1 }
          - { labels: '{alertname="RaftProblem"}', value: 1 }

  - name: A cluster whose targets have vanished fires
    interval: 1m
    input_series:
      - series: up{job="orleans-raft", instance="s1"}
        values: 1x3 stale
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="RaftClusterDown"}', value: 1 }
