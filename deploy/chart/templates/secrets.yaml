{{- if not (or .Values.existingSecret (lookup "v1" "Secret" .Release.Namespace (include "raft.name" .))) -}}
{{ include "raft.object" (list . "secret") }}
{{- end }}
{{- if .Values.tls.certManager.issuer }}
---
{{ include "raft.object" (list . "certificate") }}
{{- end }}

{{- define "raft.object.secret" -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "raft.name" $ }}
  annotations:
    # As a hook it is part of no revision, so a rollback does not undo a rotation. It outlasts the release, like the volumes.
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    # Argo CD can't see that it exists, and would replace it at each sync.
    argocd.argoproj.io/hook: Skip
# "helm template" can't see it either, and renders other values each time. Kubernetes rejects a change of the type, so
# applying them leaves the existing Secret as it is. Set existingSecret to its name to avoid that error.
type: orleans-raft/generated-once-{{ randAlphaNum 12 | lower }}
data:
  {{- range $key := list "admin-token" "view-token" "clustering-secret" }}
  {{ $key }}: {{ randAlphaNum 48 | b64enc | quote }}
  {{- end }}
{{- end }}

{{- define "raft.object.certificate" -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "raft.name" $ }}
spec:
  secretName: {{ include "raft.tlsSecret" . }}
  commonName: {{ include "raft.name" $ }}-silos
  # localhost is for a browser behind kubectl port-forward.
  dnsNames: [{{ include "raft.dnsName" . | quote }}, localhost]
  usages: [digital signature, server auth, client auth]
  duration: {{ .Values.tls.certManager.duration }}
  privateKey: { algorithm: ECDSA, rotationPolicy: Always }
  issuerRef:
    name: {{ .Values.tls.certManager.issuer }}
    kind: {{ .Values.tls.certManager.kind }}
    {{- with .Values.tls.certManager.group }}
    group: {{ . }}
    {{- end }}
{{- end }}
