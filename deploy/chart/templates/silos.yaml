{{- $name := .Release.Name }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail "The release's name becomes part of DNS names: use a letter, and then up to 39 letters, digits and hyphens." }}
{{- end }}
{{- if gt (int .Values.voters) (int .Values.silos) }}
{{- fail "voters is more than silos." }}
{{- end }}
{{- if and .Values.tls.secret .Values.tls.certManager.issuer }}
{{- fail "Set only one of tls.secret and tls.certManager.issuer." }}
{{- end }}
{{- if and (or .Values.tls.authorityConfigMap .Values.tls.dnsName) (not (include "raft.tlsSecret" .)) }}
{{- fail "TLS needs tls.secret or tls.certManager.issuer." }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  # The chart's next upgrade compares its values with these.
  annotations:
    orleans-raft/silos: "{{ int .Values.silos }}"
    orleans-raft/scheme: {{ include "raft.scheme" . }}
spec:
  # Never autoscale this, and remove a silo before you lower the number.
  replicas: {{ ternary 0 (int .Values.silos) .Values.stopped }}
  serviceName: {{ $name }}-silos
  # The cluster's first start needs all pods, and a full shutdown must stop them together.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ $name }}
        orleans-raft/cluster: {{ $name }}
    spec:
      {{- if .Values.zones.spread }}
      # Strict, because a volume usually ties its pod to the zone in which it first ran.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: {{ $name }}
      {{- end }}
      {{- if .Values.zones.onePerNode }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: {{ $name }}
      {{- end }}
      {{- include "raft.silo" (dict "Values" .Values "Release" .Release "isWorker" false) | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- with .Values.volume.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ .Values.volume.size }}
---
# A node is drained only while all other silos are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
