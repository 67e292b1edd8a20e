{{- /* The pod of a silo, or of a worker if isWorker is set. */}}
{{- define "raft.silo" -}}
{{- $secret := include "raft.secret" . }}
{{- $tls := include "raft.tlsSecret" . -}}
# 5 s for preStop, and the 30 s that .NET gives a host to stop.
terminationGracePeriodSeconds: 45
{{ include "raft.pod" . }}
{{- with include "raft.serviceAccount" . }}
serviceAccountName: {{ . }}
{{- end }}
{{- with .Values.initContainers }}
initContainers: {{ toJson . }}
{{- end }}
containers:
  - name: silo
    image: {{ .Values.image | quote }}
    ports:
      - { name: http, containerPort: 8080 }
      - { name: admin, containerPort: 8081 }
      - { name: silo, containerPort: 11111 }
      - { name: clustering, containerPort: 11311 }
      {{- if .Values.clients }}
      - { name: gateway, containerPort: 30000 }
      {{- end }}
    {{- with .Values.envFrom }}
    envFrom: {{ toJson . }}
    {{- end }}
    env:
      - name: ASPNETCORE_URLS
        value: http://*:8080
      - name: Orleans__Name
        valueFrom:
          fieldRef:
            fieldPath: metadata.name
      - name: Orleans__Endpoints__AdvertisedIPAddress
        valueFrom:
          fieldRef:
            fieldPath: status.podIP
      - name: Orleans__Endpoints__SiloPort
        value: "11111"
      # 30000 if Orleans clients connect to the silos. The NetworkPolicy must let them through, too.
      - name: Orleans__Endpoints__GatewayPort
        value: "{{ if .Values.clients }}30000{{ else }}0{{ end }}"
      # Every pod with a volume, up to nine. Those that do not vote are spares, which replace a lost voter.
      - name: Orleans__Clustering__Voters
        value: {{ include "raft.voters" . }}
      - name: Orleans__Clustering__VoterCount
        value: "{{ .Values.voters | default (ternary 3 1 (ge (int .Values.silos) 3)) }}"
      - name: Orleans__Clustering__EvictAfter
        value: "{{ .Values.evictAfter | default "00:00:06" }}"
      - name: Orleans__Clustering__Secret
        valueFrom:
          secretKeyRef: { name: {{ $secret }}, key: clustering-secret }
      - name: Orleans__Clustering__AlternateSecret
        valueFrom:
          secretKeyRef: { name: {{ $secret }}, key: alternate-clustering-secret, optional: true }
      - name: Orleans__Raft__DataDirectory
        value: /data/raft
      - name: Orleans__Raft__HoldsReplicas
        value: "{{ not .isWorker }}"
      # From 1.35 on, Kubernetes copies this label from the node to the pod. Without it, the silo has no zone.
      - name: Orleans__Raft__Zone
        valueFrom:
          fieldRef:
            fieldPath: metadata.labels['topology.kubernetes.io/zone']
      - name: Orleans__Raft__Admin__Url
        value: {{ include "raft.scheme" . }}://*:8081
      - name: Orleans__Raft__Admin__Token
        valueFrom:
          secretKeyRef: { name: {{ $secret }}, key: admin-token }
      - name: Orleans__Raft__Admin__ViewToken
        valueFrom:
          secretKeyRef: { name: {{ $secret }}, key: view-token }
      {{- if $tls }}
      - name: Orleans__Raft__Tls__CertificateFile
        value: /tls/tls.crt
      - name: Orleans__Raft__Tls__KeyFile
        value: /tls/tls.key
      - name: Orleans__Raft__Tls__AuthorityFile
        value: /tls/ca.crt
      - name: Orleans__Raft__Tls__SiloDnsName
        value: {{ include "raft.dnsName" . }}
      {{- include "raft.toolTls" . | nindent 6 }}
      {{- end }}
      {{- with .Values.backups.secret }}
      # The endpoint is for a server other than Amazon S3, and a pod with a role needs no keys.
      - name: Orleans__Raft__Backup__Interval
        value: {{ $.Values.backups.interval | quote }}
      - name: Orleans__Raft__Backup__IncrementInterval
        value: {{ $.Values.backups.incrementInterval | quote }}
      - name: Orleans__Raft__Backup__S3__Bucket
        valueFrom:
          secretKeyRef: { name: {{ . }}, key: bucket }
      - name: Orleans__Raft__Backup__S3__Region
        valueFrom:
          secretKeyRef: { name: {{ . }}, key: region }
      - name: Orleans__Raft__Backup__S3__ServiceUrl
        valueFrom:
          secretKeyRef: { name: {{ . }}, key: endpoint, optional: true }
      - name: Orleans__Raft__Backup__S3__AccessKey
        valueFrom:
          secretKeyRef: { name: {{ . }}, key: access-key, optional: true }
      - name: Orleans__Raft__Backup__S3__SecretKey
        valueFrom:
          secretKeyRef: { name: {{ . }}, key: secret-key, optional: true }
      {{- end }}
      # For "kubectl exec {{ include "raft.name" $ }}-0 -- orleans-raft status".
      - name: ORLEANS_RAFT_URL
        value: {{ include "raft.scheme" . }}://localhost:8081
      - name: ORLEANS_RAFT_TOKEN
        valueFrom:
          secretKeyRef: { name: {{ $secret }}, key: admin-token }
      {{- with .Values.env }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    # The port opens when the silo has joined, for which it may have to wait for the other pods. Allows 10 min.
    startupProbe:
      httpGet: { path: /live, port: http }
      periodSeconds: 5
      timeoutSeconds: 5
      failureThreshold: 120
    # Unlike /ready, this keeps the pods in the Service while some group has no majority.
    readinessProbe:
      httpGet: { path: /traffic, port: http }
      periodSeconds: 5
      timeoutSeconds: 5
      # Gives an updated silo 15 s to begin leading again before the next one stops. Older versions of Kubernetes
      # ignore minReadySeconds with Parallel.
      successThreshold: 4
      failureThreshold: 3
    # Allows a minute, so that a disk that hangs briefly causes no restart.
    livenessProbe:
      httpGet: { path: /live, port: http }
      periodSeconds: 10
      timeoutSeconds: 5
      failureThreshold: 6
    lifecycle:
      # Lets the Service stop sending requests before the port closes.
      preStop:
        sleep: { seconds: 5 }
    # The caches follow the memory limit. A processor limit would delay Raft's heartbeats.
    resources:
      {{- toYaml (and .isWorker .Values.workers.resources | default .Values.resources) | nindent 6 }}
    {{- include "raft.container" . | nindent 4 }}
    volumeMounts:
      - { name: data, mountPath: /data }
      - { name: tmp, mountPath: /tmp }
      {{- if $tls }}
      # A whole volume, because Kubernetes does not renew the files of a subPath.
      - { name: tls, mountPath: /tls, readOnly: true }
      {{- end }}
      {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 6 }}{{ end }}
  {{- with .Values.extraContainers }}{{ toYaml . | nindent 2 }}{{ end }}
volumes:
  - name: tmp
    emptyDir: {}
  {{- if .isWorker }}
  - name: data
    emptyDir: {}
  {{- end }}
  {{- if $tls }}
  - name: tls
    projected:
      # 0440: the silo reads the key through fsGroup.
      defaultMode: 288
      sources:
        - secret: { name: {{ $tls }}, items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }] }
        - {{ include "raft.authority" . }}
  {{- end }}
  {{- with .Values.extraVolumes }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}
