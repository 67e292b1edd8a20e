# Prometheus' configuration for ../compose.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yaml]

scrape_configs:
  # The alerts and the dashboard select this name.
  - job_name: orleans-raft
    metrics_path: /api/v1/metrics
    authorization:
      credentials_file: /secrets/Orleans__Raft__Admin__ViewToken
    static_configs:
      - targets: ["s1:8081", "s2:8081", "s3:8081"]
        labels: { raft_cluster: shop }
