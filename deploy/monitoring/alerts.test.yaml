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
