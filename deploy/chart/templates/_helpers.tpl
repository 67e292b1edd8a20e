{{- define "raft.secret" -}}
{{ .Values.existingSecret | default .Release.Name }}
{{- end }}

{{- /* The Secret with the certificate; empty without TLS. */}}
{{- define "raft.tlsSecret" -}}
{{ if .Values.tls.certManager.issuer }}{{ .Release.Name }}-tls{{ else }}{{ .Values.tls.secret }}{{ end }}
{{- end }}

{{- define "raft.dnsName" -}}
{{ .Values.tls.dnsName | default (print .Release.Name "-silos") }}
{{- end }}

{{- define "raft.scheme" -}}
{{ if include "raft.tlsSecret" . }}https{{ else }}http{{ end }}
{{- end }}

{{- define "raft.voters" -}}
{{- range $i := until (int (min .Values.silos 9)) -}}
{{ if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}={{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-silos:11311
{{- end }}
{{- end }}

{{- /* Selects the silos and the workers. */}}
{{- define "raft.allPods" -}}
matchExpressions:
  - { key: app.kubernetes.io/name, operator: In, values: [{{ .Release.Name }}, {{ .Release.Name }}-workers] }
{{- end }}

{{- /* What the pods of the silos, the workers and the guard share. */}}
{{- define "raft.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  # The user "app" of the .NET images.
  runAsUser: 1654
  runAsGroup: 1654
  fsGroup: 1654
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "raft.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- define "raft.authority" -}}
{{- if .Values.tls.authorityConfigMap -}}
configMap: { name: {{ .Values.tls.authorityConfigMap }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- else -}}
secret: { name: {{ include "raft.tlsSecret" . }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- end }}
{{- end }}

{{- /* With these, the tool accepts the silos' certificate. */}}
{{- define "raft.toolTls" -}}
- name: ORLEANS_RAFT_CA_FILE
  value: /tls/ca.crt
- name: ORLEANS_RAFT_SERVER_NAME
  value: {{ include "raft.dnsName" . }}
{{- end }}
