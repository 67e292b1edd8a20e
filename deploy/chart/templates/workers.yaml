{{- if .Values.workers.enabled -}}
{{ include "raft.object" (list . "workers") }}
{{- end }}

{{- define "raft.object.workers" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "raft.name" $ }}-workers
spec:
  {{- if .Values.stopped }}
  replicas: 0
  {{- else if not (kindIs "invalid" .Values.workers.replicas) }}
  replicas: {{ int .Values.workers.replicas }}
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "raft.name" $ }}-workers
  template:
    metadata:
      labels:
        # Not the silos' name, so that the disruption budget does not count the workers.
        app.kubernetes.io/name: {{ include "raft.name" $ }}-workers
        orleans-raft/cluster: {{ include "raft.name" $ }}
        {{- include "raft.podMetadata" . }}
    spec:
      {{- with ternary .Values.affinity .Values.workers.affinity (kindIs "invalid" .Values.workers.affinity) }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- include "raft.silo" (dict "Values" .Values "Release" .Release "isWorker" true) | nindent 6 }}
{{- end }}
