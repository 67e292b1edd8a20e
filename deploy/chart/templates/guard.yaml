{{- /*
A rolling update ignores the disruption budget, and stops a pod although another one is down. So this pod asks the cluster
before an upgrade changes anything, and Helm gives up if it fails. A cluster that is stopped can't be asked, and needs no
majority: then only the values are compared with those of the StatefulSet.
*/}}
{{- $name := .Release.Name }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $isStopped := and $set (eq (add (dig "spec" "replicas" 0 $set) (dig "status" "replicas" 0 $set)) 0) }}
{{- $scheme := include "raft.scheme" . }}
{{- if and $set (not $isStopped) (ne $scheme (dig "metadata" "annotations" "orleans-raft/scheme" "http" $set)) }}
{{- fail "Silos with and without TLS can't talk to each other. Upgrade with stopped=true first, wait until all pods are gone, and then change tls." }}
{{- end }}
{{- if and $isStopped .Values.guard.canRemove (lt (int .Values.silos) (int (dig "metadata" "annotations" "orleans-raft/silos" 0 $set))) }}
{{- fail "The cluster is stopped, so it can't say whether the silos that would go still have replicas. Start it first, or set guard.canRemove=false." }}
{{- end }}
{{- $canStop := and .Values.guard.canStop (not .Values.stopped) }}
{{- $mayShrink := or (not $set) (lt (int .Values.silos) (int (dig "spec" "replicas" 0 $set))) }}
{{- $canRemove := and .Values.guard.canRemove $mayShrink }}
{{- if and (not $isStopped) (or $canStop $canRemove) -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-guard
  labels:
    app.kubernetes.io/name: {{ $name }}-guard
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 280
  {{- include "raft.pod" . | nindent 2 }}
  containers:
    - name: guard
      image: {{ .Values.image | quote }}
      command:
        - sh
        - -c
        - |
          refuse() { echo "The upgrade is refused: $1. To upgrade anyway, set $2=false."; exit 1; }
          silos=$(orleans-raft silo list) || refuse "the cluster does not answer" "guard.{{ ternary "canStop" "canRemove" $canStop }}"
          numbers=$(echo "$silos" | sed -n 's/^{{ $name }}-\([0-9][0-9]*\) .*/\1/p')
          [ -n "$numbers" ] || refuse "the cluster lists no silo {{ $name }}-N" "guard.{{ ternary "canStop" "canRemove" $canStop }}"
          for number in $numbers; do
            silo={{ $name }}-$number
            {{- if $canRemove }}
            if [ "$number" -ge {{ int .Values.silos }} ]; then
              orleans-raft silo can-remove "$silo" || refuse "run 'orleans-raft silo remove $silo' first" guard.canRemove
            fi
            {{- end }}
            {{- if $canStop }}
            orleans-raft silo can-stop "$silo" || refuse "$silo can't be stopped now" guard.canStop
            {{- end }}
          done
      env:
        - name: ORLEANS_RAFT_URL
          value: {{ range $i := until (int (min .Values.silos 9)) }}{{ if $i }},{{ end }}{{ $scheme }}://{{ $name }}-{{ $i }}.{{ $name }}-silos:8081{{ end }}
        - name: ORLEANS_RAFT_TOKEN
          valueFrom:
            secretKeyRef: { name: {{ include "raft.secret" . }}, key: view-token }
        {{- if eq $scheme "https" }}
        {{- include "raft.toolTls" . | nindent 8 }}
        {{- end }}
      resources:
        requests: { cpu: 100m, memory: 256Mi }
        limits: { memory: 256Mi }
      {{- include "raft.containerSecurity" . | nindent 6 }}
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        {{- if eq $scheme "https" }}
        - { name: tls, mountPath: /tls, readOnly: true }
        {{- end }}
  volumes:
    - name: tmp
      emptyDir: {}
    {{- if eq $scheme "https" }}
    - name: tls
      projected:
        sources:
          - {{ include "raft.authority" . }}
    {{- end }}
{{- end }}
