{{- /*
A rolling update ignores the disruption budget, and stops a pod although another one is down. So this pod asks the cluster
before an upgrade changes anything, and Helm gives up if it fails. A cluster that is stopped can't be asked, and needs no
majority: then only the values are compared with those of the StatefulSet.

Argo CD renders without a view of the cluster, and a rollback runs a guard that was rendered long ago. In both cases the pod
learns what is deployed from a ConfigMap, which changes only after the guard has passed. Without it, this is the first sync.
*/}}
{{- $name := include "raft.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $isStopped := and $set (eq (add (dig "spec" "replicas" 0 $set) (dig "status" "replicas" 0 $set)) 0) }}
{{- $scheme := include "raft.scheme" . }}
{{- $isSettled := and $set (not $isStopped) (eq (dig "status" "currentRevision" "" $set) (dig "status" "updateRevision" "" $set)) }}
{{- if and $isSettled (eq $scheme "http") (eq "https" (dig "metadata" "annotations" "orleans-raft/scheme" "http" $set)) }}
{{- fail "Silos with certificates reject those without. Upgrade with stopped=true first, wait until all pods are gone, and then remove tls." }}
{{- end }}
{{- if and $isStopped .Values.guard.canRemove (lt (int .Values.silos) (int (dig "metadata" "annotations" "orleans-raft/silos" 0 $set))) }}
{{- fail "The cluster is stopped, so it can't say whether the silos that would go still have replicas. Start it first, or set guard.canRemove=false." }}
{{- end }}
{{- $canStop := and .Values.guard.canStop (not .Values.stopped) }}
{{- $mayShrink := or (not $set) (lt (int .Values.silos) (int (dig "spec" "replicas" 0 $set))) }}
{{- $canRemove := and .Values.guard.canRemove $mayShrink }}
{{- $account := include "raft.serviceAccount" . }}
{{- /* Helm creates a new account only after the guard. */}}
{{- $isNewAccount := and $set $account (not (lookup "v1" "ServiceAccount" .Release.Namespace $account)) }}
{{- $guard := dict "Values" .Values "Release" .Release "isGuard" true }}
{{- if and (not $isStopped) (or $canStop $canRemove) }}
---
{{ include "raft.object" (list (merge (dict "canStop" $canStop "canRemove" $canRemove "isRunning" (not (empty $set)) "account" (ternary $account "" (not $isNewAccount))) $guard) "guard") }}
{{- end }}
{{- /* A rollback mends a failed update, so it may go on while a silo is down. */}}
{{- if .Values.guard.canRemove }}
---
{{ include "raft.object" (list (merge (dict "isRollback" true "canRemove" true "account" $account) $guard) "guard") }}
{{- end }}
---
{{ include "raft.object" (list . "configMap") }}

{{- define "raft.object.configMap" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raft.name" . }}-deployed
data:
  DEPLOYED_SILOS: "{{ int .Values.silos }}"
  DEPLOYED_STOPPED: "{{ .Values.stopped }}"
  DEPLOYED_SCHEME: {{ include "raft.scheme" . }}
{{- end }}

{{- define "raft.object.guard" -}}
{{- $name := include "raft.name" . }}
{{- $scheme := include "raft.scheme" . -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}{{ if .isRollback }}-rollback{{ end }}-guard
  labels:
    app.kubernetes.io/name: {{ $name }}-guard
    {{- /* With a sidecar, it would never end. */}}
    {{- with omit (.Values.podLabels | default dict) "sidecar.istio.io/inject" }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    helm.sh/hook: {{ if .isRollback }}pre-rollback{{ else }}pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: {{ if .isRollback }}Skip{{ else }}Sync{{ end }}
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
    argocd.argoproj.io/sync-wave: "-1"
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 280
  {{- include "raft.pod" . | nindent 2 }}
  {{- with .account }}
  serviceAccountName: {{ . }}
  {{- end }}
  {{- with (.Values.affinity).nodeAffinity }}
  affinity: { nodeAffinity: {{ toJson . }} }
  {{- end }}
  containers:
    - name: guard
      image: {{ .Values.image | quote }}
      command:
        - sh
        - -c
        - |
          {{- if .isRollback }}
          refuse() { echo "The rollback is refused: $1. Helm takes no upgrade until a rollback has passed: repeat it, roll back to the revision that runs, or add --no-hooks."; exit 1; }
          {{- else }}
          refuse() { echo "The upgrade is refused: $1.${2:+ To upgrade anyway, set $2=false.}"; exit 1; }
          {{- end }}
          {{- if not .Values.existingSecret }}
          [ -n "$ORLEANS_RAFT_TOKEN" ] || refuse "the Secret {{ $name }} is missing, and Argo CD can't keep a generated one. Create it with the keys admin-token, view-token and clustering-secret, each from 'orleans-raft secret new'"
          {{- end }}
          {{- if eq $scheme "https" }}
          # An update that brings the first certificates finds consoles without them.
          [ "$DEPLOYED_SCHEME" != http ] || ORLEANS_RAFT_URL=$(echo "$ORLEANS_RAFT_URL" | sed s/https:/http:/g)
          {{- end }}
          {{- if not .isRunning }}
          shrinks() { [ {{ .canRemove }} = true ] && [ "$DEPLOYED_SILOS" -gt {{ int .Values.silos }} ]; }
          if [ -z "$DEPLOYED_SILOS" ]; then
            {{- if or .isRollback .Release.IsUpgrade }}
            echo "The ConfigMap {{ $name }}-deployed is missing, so the cluster must answer."
            {{- else }}
            orleans-raft silo list >/dev/null 2>&1 || { echo "No cluster is deployed yet."; exit 0; }
            {{- end }}
          elif [ "$DEPLOYED_STOPPED" = true ]; then
            shrinks || exit 0
            refuse "the cluster is stopped, so it can't say whether the silos that would go still have replicas" guard.canRemove
          {{- if and (not .Values.stopped) (eq $scheme "http") }}
          # While a console still answers without certificates, this reverts an update that has failed to bring them.
          elif [ "$DEPLOYED_SCHEME" = https ] && ! orleans-raft silo list >/dev/null 2>&1; then
            refuse "silos with certificates reject those without. Set stopped=true first, and wait until all pods are gone"
          {{- end }}
          {{- if not .canStop }}
          elif ! shrinks; then
            exit 0
          {{- end }}
          fi
          {{- end }}
          if ! silos=$(orleans-raft silo list); then
            [ "$DEPLOYED_SILOS" != 1 ] || { echo "The only silo does not answer, so replacing it can do no harm."; exit 0; }
            refuse "the cluster does not answer" guard.{{ if .canStop }}canStop{{ else }}canRemove{{ end }}
          fi
          numbers=$(echo "$silos" | sed -n 's/^{{ $name }}-\([0-9][0-9]*\) .*/\1/p')
          [ -n "$numbers" ] || refuse "the cluster lists no silo {{ $name }}-N" guard.{{ if .canStop }}canStop{{ else }}canRemove{{ end }}
          {{- if .canRemove }}
          for number in $numbers; do
            silo={{ $name }}-$number
            if [ "$number" -ge {{ int .Values.silos }} ]; then
              orleans-raft silo can-remove "$silo" || refuse "run 'orleans-raft silo remove $silo' first" guard.canRemove
            fi
          done
          {{- end }}
          {{- if .canStop }}
          # An update begins with the highest pod, and goes on only when that is ready. A bad release stops there too.
          first=0
          for number in $numbers; do
            if [ "$number" -gt "$first" ] && [ "$number" -lt {{ int .Values.silos }} ]; then first=$number; fi
          done
          may_update() {
            down=$(echo "$silos" | sed -n -e '/^[^ ]*  *live /d' -e 's/^{{ $name }}-\([0-9][0-9]*\) .*/\1/p')
            missing=
            for number in $down; do
              if [ "$number" -le "$first" ]; then missing=$missing$number,; fi
            done
            if [ "$missing" = "$first," ]; then
              # With the feature gate MaxUnavailableStatefulSet, Kubernetes may replace no pod while one is not ready.
              echo "Only {{ $name }}-$first is down, and no other pod stops before it is ready. If the update does not replace it, run 'kubectl -n {{ .Release.Namespace }} delete pod {{ $name }}-$first'."
              return 0
            fi
            for number in $numbers; do
              silo={{ $name }}-$number
              orleans-raft silo can-stop "$silo" || return 1
            done
          }
          # An earlier update may be restarting a pod right now.
          attempts=1
          until may_update; do
            [ "$attempts" -lt "${GUARD_ATTEMPTS:-10}" ] || refuse "$silo can't be stopped now" guard.canStop
            attempts=$((attempts + 1))
            sleep 10
            silos=$(orleans-raft silo list) || refuse "the cluster does not answer" guard.canStop
          done
          {{- end }}
      # At the first sync, neither this nor the Secrets exist.
      envFrom:
        - configMapRef: { name: {{ $name }}-deployed, optional: true }
      env:
        - name: ORLEANS_RAFT_URL
          value: {{ range $i := until (int (min .Values.silos 9)) }}{{ if $i }},{{ end }}{{ $scheme }}://{{ $name }}-{{ $i }}.{{ $name }}-silos:8081{{ end }}
        - name: ORLEANS_RAFT_TOKEN
          valueFrom:
            secretKeyRef: { name: {{ include "raft.secret" . }}, key: view-token, optional: true }
        {{- if eq $scheme "https" }}
        {{- include "raft.toolTls" . | nindent 8 }}
        {{- end }}
      resources:
        requests: { cpu: 100m, memory: 256Mi }
        limits: { memory: 256Mi }
      {{- include "raft.container" . | nindent 6 }}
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
