{{- if .Values.workers.enabled -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-workers
spec:
  {{- if .Values.stopped }}
  replicas: 0
  {{- else if not (kindIs "invalid" .Values.workers.replicas) }}
  replicas: {{ int .Values.workers.replicas }}
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ .Release.Name }}-workers
  template:
    metadata:
      labels:
        # Not the silos' name, so that the disruption budget does not count the workers.
        app.kubernetes.io/name: {{ .Release.Name }}-workers
        orleans-raft/cluster: {{ .Release.Name }}
    spec:
      {{- include "raft.silo" (dict "Values" .Values "Release" .Release "isWorker" true) | nindent 6 }}
{{- end }}
