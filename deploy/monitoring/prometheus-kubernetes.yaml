# Prometheus' configuration for ../kubernetes.yaml, to merge into your own. Prometheus needs the right to list and watch
# pods, and the key view-token of the Secret "shop" as a file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yaml]

scrape_configs:
  # The alerts and the dashboard select this name.
  - job_name: orleans-raft
    metrics_path: /api/v1/metrics
    # With TLS, add "scheme: https" and "tls_config: { ca_file: FILE, server_name: shop-silos }".
    authorization:
      credentials_file: /run/secrets/view-token
    # Every pod, because one that is not ready is the most interesting.
    kubernetes_sd_configs:
      - role: pod
        namespaces:
          # CHANGE: the silos' namespace.
          names: [default]
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name, __meta_kubernetes_pod_container_port_name]
        regex: shop(-workers)?;admin
        action: keep
      # A pod that has ended no longer owns its address.
      - source_labels: [__meta_kubernetes_pod_phase]
        regex: Failed|Succeeded
        action: drop
      # The alerts and the dashboard tell clusters apart by this label. The chart's workers belong to their silos' cluster.
      - source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_app_kubernetes_io_name]
        separator: /
        regex: (.+?)(-workers)?
        target_label: raft_cluster
      # A pod keeps its name when it restarts, but not its address.
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: instance
