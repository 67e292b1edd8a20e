# What a team usually sets, as the values of a parent chart.
orleans-raft:
  enabled: true
  nameOverride: state
  image: shop:1
  imagePullPolicy: Always
  podLabels: { team: sales }
  podAnnotations: { example.com/logs: "true" }
  priorityClassName: high
  serviceAccount: { create: true, annotations: { example.com/role: backups } }
  service: { type: NodePort, annotations: { example.com/internal: "true" } }
  podSecurityContext: { runAsUser: 2000, fsGroup: $delete }
  securityContext: { readOnlyRootFilesystem: false }
  envFrom: [{ configMapRef: { name: settings } }]
  extraVolumes: [{ name: cache, emptyDir: {} }]
  extraVolumeMounts: [{ name: cache, mountPath: /cache }]
  extraContainers:
    - name: agent
      image: agent:1
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
  nodeSelector: { pool: disks }
  tolerations: [{ key: disks, operator: Exists }]
  workers: { enabled: true, replicas: 1, nodeSelector: { pool: spot }, tolerations: [] }
  tls:
    certManager: { issuer: company, kind: AWSPCAClusterIssuer, group: awspca.cert-manager.io }
  merge:
    all:
      metadata: { labels: { cost-center: "42" } }
    statefulSet:
      spec:
        template:
          spec:
            containers:
              - name: silo
                lifecycle: null
                livenessProbe: { httpGet: { path: /alive } }
                ports: [{ name: grpc, containerPort: 9000 }]
