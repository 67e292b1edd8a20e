{{- if (.Values.serviceAccount).create -}}
{{ include "raft.object" (list . "serviceAccount") }}
{{- end }}

{{- define "raft.object.serviceAccount" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "raft.serviceAccount" . }}
  {{- /* With Argo CD, it comes before the guard. It is kept for the guard of a rollback. */}}
  annotations: {{ merge dict (.Values.serviceAccount.annotations | default dict) (dict "argocd.argoproj.io/sync-wave" "-2" "helm.sh/resource-policy" "keep") | toJson }}
{{- end }}
