{{- $name := include "raft.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail "The release's name, or its override, becomes part of DNS names: use a letter, and then up to 39 letters, digits and hyphens." }}
{{- end }}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- range and .Release.IsUpgrade (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items | default list }}
{{- $notes := .metadata.annotations | default dict }}
{{- if and (hasKey $notes "orleans-raft/silos") (eq (get $notes "meta.helm.sh/release-name") $.Release.Name) (eq (dig "orleans-raft/chart" $.Chart.Name $notes) $.Chart.Name) }}
{{- fail (printf "The silos are named %s. As %s they would start with empty volumes. Set fullnameOverride to %s." .metadata.name $name .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $label, $_ := pick (.Values.podLabels | default dict) "app.kubernetes.io/name" "orleans-raft/cluster" }}
{{- fail (printf "The chart selects its pods by the label %s. Remove it from podLabels." $label) }}
{{- end }}
{{- range .Values.env }}
{{- if and $.Values.workers.enabled (eq (lower .name) "orleans__raft__holdsreplicas") }}
{{- fail "The chart tells each pod whether it holds replicas, since a worker has no volume for them. Remove Orleans__Raft__HoldsReplicas from env." }}
{{- end }}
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
{{ include "raft.object" (list . "statefulSet") }}
---
{{ include "raft.object" (list . "podDisruptionBudget") }}

{{- define "raft.object.statefulSet" -}}
{{- $name := include "raft.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  # The chart's next upgrade compares its values with these.
  annotations:
    orleans-raft/chart: {{ .Chart.Name }}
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
        {{- include "raft.podMetadata" . }}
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
      {{- with include "raft.merged" (list (include "raft.onePerNode" .) .Values.affinity) }}
      affinity:
        {{- nindent 8 . }}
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
{{- end }}

{{- define "raft.object.podDisruptionBudget" -}}
{{- $name := include "raft.name" . -}}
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
{{- end }}

{{- define "raft.onePerNode" }}
{{- if .Values.zones.onePerNode -}}
podAntiAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    - topologyKey: kubernetes.io/hostname
      labelSelector:
        matchLabels:
          app.kubernetes.io/name: {{ include "raft.name" . }}
    {{- with ((.Values.affinity).podAntiAffinity).requiredDuringSchedulingIgnoredDuringExecution }}
    {{- fail "The required podAntiAffinity in affinity replaces that of zones.onePerNode. Include that rule in yours, and set zones.onePerNode=false." }}
    {{- end }}
{{- end }}
{{- end }}
