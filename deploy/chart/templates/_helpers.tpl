{{- define "raft.name" -}}
{{ .Values.fullnameOverride | default (list .Release.Name .Values.nameOverride | compact | join "-") }}
{{- end }}

{{- /* Empty for the namespace's default. */}}
{{- define "raft.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default .Values.serviceAccountName | default (ternary (include "raft.name" .) "" (eq true (.Values.serviceAccount).create)) }}
{{- end }}

{{- define "raft.secret" -}}
{{ .Values.existingSecret | default (include "raft.name" .) }}
{{- end }}

{{- /* The Secret with the certificate; empty without TLS. */}}
{{- define "raft.tlsSecret" -}}
{{ if .Values.tls.certManager.issuer }}{{ include "raft.name" $ }}-tls{{ else }}{{ .Values.tls.secret }}{{ end }}
{{- end }}

{{- define "raft.dnsName" -}}
{{ .Values.tls.dnsName | default (print (include "raft.name" .) "-silos") }}
{{- end }}

{{- define "raft.scheme" -}}
{{ if include "raft.tlsSecret" . }}https{{ else }}http{{ end }}
{{- end }}

{{- define "raft.voters" -}}
{{- range $i := until (int (min .Values.silos 9)) -}}
{{ if $i }},{{ end }}{{ include "raft.name" $ }}-{{ $i }}={{ include "raft.name" $ }}-{{ $i }}.{{ include "raft.name" $ }}-silos:11311
{{- end }}
{{- end }}

{{- /* Selects the silos and the workers. */}}
{{- define "raft.allPods" -}}
matchExpressions:
  - { key: app.kubernetes.io/name, operator: In, values: [{{ include "raft.name" $ }}, {{ include "raft.name" $ }}-workers] }
{{- end }}

{{- /* What the pods of the silos, the workers and the guard share. */}}
{{- define "raft.pod" -}}
automountServiceAccountToken: {{ and (not .isGuard) (eq true (.Values.serviceAccount).automount) }}
enableServiceLinks: false
securityContext:
  {{- include "raft.merged" (list (include "raft.podSecurity" .) .Values.podSecurityContext) | nindent 2 }}
{{- $own := ternary .Values.workers dict (eq true .isWorker) }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with ternary (get $.Values $key) (get $own $key) (kindIs "invalid" (index $own $key)) }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "raft.podSecurity" -}}
runAsNonRoot: true
# The user "app" of the .NET images.
runAsUser: 1654
runAsGroup: 1654
fsGroup: 1654
fsGroupChangePolicy: OnRootMismatch
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{- /* What their containers share. */}}
{{- define "raft.container" -}}
securityContext:
  {{- include "raft.merged" (list (include "raft.containerSecurity" .) .Values.securityContext) | nindent 2 }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}

{{- define "raft.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{- /* Continues the labels in the template of a silo's or a worker's pod. */}}
{{- define "raft.podMetadata" }}
{{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
{{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "raft.authority" -}}
{{- if .Values.tls.authorityConfigMap -}}
configMap: { name: {{ .Values.tls.authorityConfigMap }}, items: [{ key: ca.crt, path: ca.crt }]{{ if .isGuard }}, optional: true{{ end }} }
{{- else -}}
secret: { name: {{ include "raft.tlsSecret" . }}, items: [{ key: ca.crt, path: ca.crt }]{{ if .isGuard }}, optional: true{{ end }} }
{{- end }}
{{- end }}

{{- /* With these, the tool accepts the silos' certificate. */}}
{{- define "raft.toolTls" -}}
- name: ORLEANS_RAFT_CA_FILE
  value: /tls/ca.crt
- name: ORLEANS_RAFT_SERVER_NAME
  value: {{ include "raft.dnsName" . }}
{{- end }}
