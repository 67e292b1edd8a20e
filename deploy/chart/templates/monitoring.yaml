{{- if .Values.monitoring.operator -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    {{- include "raft.allPods" . | nindent 4 }}
  podMetricsEndpoints:
    - port: admin
      path: /api/v1/metrics
      interval: 15s
      scheme: {{ include "raft.scheme" . }}
      authorization:
        credentials: { name: {{ include "raft.secret" . }}, key: view-token }
      {{- if include "raft.tlsSecret" . }}
      tlsConfig:
        serverName: {{ include "raft.dnsName" . }}
        ca:
          {{- with .Values.tls.authorityConfigMap }}
          configMap: { name: {{ . }}, key: ca.crt }
          {{- else }}
          secret: { name: {{ include "raft.tlsSecret" . }}, key: ca.crt }
          {{- end }}
      {{- end }}
      relabelings:
        # The alerts and the dashboard select this name.
        - { action: replace, targetLabel: job, replacement: orleans-raft }
        # A pod keeps its name when it restarts, but not its address.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  groups:
    {{- $rules := .Files.Get "alerts.yaml" | fromYaml }}
    {{- required "alerts.yaml is a symbolic link in the repository. Copy deploy/monitoring/alerts.yaml over it." $rules.groups | toYaml | nindent 4 }}
{{- end }}
