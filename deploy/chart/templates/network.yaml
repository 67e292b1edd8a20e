{{ include "raft.object" (list . "headlessService") }}
---
{{ include "raft.object" (list . "service") }}
---
{{ include "raft.object" (list . "networkPolicy") }}

{{- define "raft.object.headlessService" -}}
{{- $name := include "raft.name" . -}}
# Gives each pod a DNS name. The pods must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-silos
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    - { name: clustering, port: 11311, targetPort: clustering }
    - { name: admin, port: 8081, targetPort: admin }
{{- end }}

{{- define "raft.object.service" -}}
{{- $name := include "raft.name" . -}}
# The application, on the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  selector:
    {{ if .Values.workers.enabled }}orleans-raft/cluster{{ else }}app.kubernetes.io/name{{ end }}: {{ $name }}
  ports:
    - { name: http, port: {{ (.Values.service).port | default 80 }}, targetPort: http }
{{- end }}

{{- define "raft.object.networkPolicy" -}}
{{- $name := include "raft.name" . -}}
# A second barrier beside the secret: each port admits only the pods that need it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    {{- include "raft.allPods" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            {{- include "raft.allPods" . | nindent 12 }}
      ports:
        - port: silo
        - port: clustering
    {{- with .Values.clients }}
    - from:
        - podSelector:
            matchLabels: {{ toJson . }}
      ports:
        - port: gateway
        - port: clustering
    {{- end }}
    # For Prometheus and the chart's guard. kubectl exec and port-forward need no rule.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ .Values.monitoring.prometheus.namespace }}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ .Values.monitoring.prometheus.name }}
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ $name }}-guard
      ports:
        - port: admin
    - ports:
        - port: http
{{- end }}
