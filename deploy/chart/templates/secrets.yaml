{{- if not (or .Values.existingSecret (lookup "v1" "Secret" .Release.Namespace .Release.Name)) -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  annotations:
    # As a hook it is part of no revision, so a rollback does not undo a rotation. It outlasts the release, like the volumes.
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
data:
  {{- range $key := list "admin-token" "view-token" "clustering-secret" }}
  {{ $key }}: {{ randAlphaNum 48 | b64enc | quote }}
  {{- end }}
{{- end }}
{{- if .Values.tls.certManager.issuer }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .Release.Name }}
spec:
  secretName: {{ include "raft.tlsSecret" . }}
  commonName: {{ .Release.Name }}-silos
  # localhost is for a browser behind kubectl port-forward.
  dnsNames: [{{ include "raft.dnsName" . | quote }}, localhost]
  usages: [digital signature, server auth, client auth]
  duration: {{ .Values.tls.certManager.duration }}
  privateKey: { algorithm: ECDSA, rotationPolicy: Always }
  issuerRef:
    name: {{ .Values.tls.certManager.issuer }}
    kind: {{ .Values.tls.certManager.kind }}
{{- end }}
