{{- if .Values.monitoring.operator -}}
{{ include "raft.object" (list . "podMonitor") }}
---
{{ include "raft.object" (list . "prometheusRule") }}
{{- end }}

{{- define "raft.object.podMonitor" -}}
{{- $cluster := printf "%s/%s" .Release.Namespace (include "raft.name" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "raft.name" . }}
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
        # The alerts and the dashboard select this job, and tell clusters apart by the second label.
        - { action: replace, targetLabel: job, replacement: orleans-raft }
        - { action: replace, targetLabel: raft_cluster, replacement: {{ quote $cluster }} }
        # A pod keeps its name when it restarts, but not its address.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}

{{- define "raft.object.prometheusRule" -}}
{{- $cluster := printf "%s/%s" .Release.Namespace (include "raft.name" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "raft.name" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  groups:
    {{- $rules := .Files.Get "alerts.yaml" | fromYaml }}
    {{- /* Each release installs the rules, so each selector is limited to its own cluster. */}}
    {{- $scoped := printf "${1}{raft_cluster=%q}" $cluster }}
    {{- range $rules.groups }}
    {{- range .rules }}
    {{- $_ := regexReplaceAll `\b(orleans_raft[\w:]+|up)\b` .expr $scoped | replace "}{" ", " | set . "expr" }}
    {{- end }}
    {{- end }}
    {{- required "alerts.yaml is a symbolic link in the repository. Copy deploy/monitoring/alerts.yaml over it." $rules.groups | toYaml | nindent 4 }}
{{- end }}
