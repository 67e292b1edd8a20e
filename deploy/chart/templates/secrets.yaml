{{- if not .Values.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  annotations:
    # Like the volumes, and so that it can be named in existingSecret later.
    helm.sh/resource-policy: keep
data:
  {{- range $key := list "admin-token" "view-token" "clustering-secret" }}
  {{ $key }}: {{ get $kept $key | default (randAlphaNum 48 | b64enc) | quote }}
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
