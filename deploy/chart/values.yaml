# docs/deployment.md has the procedures.

# All objects and silos are named after the release, or RELEASE-nameOverride, or fullnameOverride. The volumes belong to
# that name, so it can't change later. In a subchart, set one to keep the names apart from the parent's.
nameOverride: ""
fullnameOverride: ""

# Your silo's image, built like deploy/Dockerfile: it needs orleans-raft, sh and sed on its PATH.
image: ""
imagePullPolicy: ""
imagePullSecrets: []

# The number of silos with a volume. Never autoscale it, and remove a silo before you lower it.
silos: 3
# How many of them vote on the membership table: 1, 3 or 5. The others among the first nine are spares.
# The default is 3, or 1 with fewer silos.
voters: null
# True stops all silos and workers together, and keeps the volumes.
stopped: false

# A Secret with the keys admin-token, view-token, clustering-secret and, while that is being changed,
# alternate-clustering-secret. By default the chart generates one, and never replaces it. Argo CD can't do that, so create
# it yourself there. With "helm template", name the generated one here after the first time.
existingSecret: ""

volume:
  # This is enough for 5 GiB of states. Kubernetes rejects a later change; see "Enlarging the volumes" in the manual.
  size: 20Gi
  # Choose an SSD with volumeBindingMode WaitForFirstConsumer. Empty means the cluster's default class.
  storageClassName: ""

# Turn both off to try the chart on a single node.
zones:
  # Spreads the silos evenly over the zones.
  spread: true
  # Gives each silo a node of its own.
  onePerNode: true

# The clustering secret protects the ports between silos and clients. Set secret or certManager.issuer to use certificates
# instead, which also protect the console's port.
tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt.
  secret: ""
  certManager:
    # An issuer of a private authority, which fills in ca.crt.
    issuer: ""
    kind: Issuer
    # For an external issuer, such as awspca.cert-manager.io with the kind AWSPCAClusterIssuer.
    group: ""
    duration: 2160h
  # A ConfigMap whose key ca.crt is trusted in place of the Secret's. It can hold two authorities during a change.
  authorityConfigMap: ""
  # A DNS name that the certificate has. The default is RELEASE-silos.
  dnsName: ""

backups:
  # A Secret with the keys bucket and region and, where needed, endpoint, access-key and secret-key.
  # Without it, there are no backups.
  secret: ""
  interval: "1.00:00:00"
  incrementInterval: "00:05:00"

# Silos without a volume, which run grains and hold no replicas.
workers:
  enabled: false
  # Null leaves the number to an autoscaler.
  replicas: 2
  # Null means the same as the silos'.
  nodeSelector: null
  tolerations: null
  affinity: null
  priorityClassName: null
  resources: null

# How long a silo may be silent before the others take over its grains. If it was only paused, its container restarts.
evictAfter: "00:00:06"

# The labels of the pods in this namespace that are Orleans clients. With any, the silos open their gateway.
clients: {}

monitoring:
  # Adds a PodMonitor and a PrometheusRule for the Prometheus operator, with these labels.
  operator: false
  labels: {}
  # The network policy lets these pods reach the metrics.
  prometheus:
    namespace: monitoring
    name: prometheus

# What an upgrade, or a sync of Argo CD, asks the cluster before it changes anything.
guard:
  # That each silo can be stopped, unless the only one that is down is the first that the update replaces.
  canStop: true
  # That the silos which a lower number of silos takes away have no replicas and no vote. A rollback asks this too.
  canRemove: true

# At least 512 MiB, plus what your grains keep in memory. The caches follow the limit.
# There is no processor limit, because throttling delays Raft's heartbeats.
resources:
  requests: { cpu: "1", memory: 1Gi }
  limits: { memory: 1Gi }

# For silos and workers, as in a pod.
env: []
envFrom: []
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
extraVolumes: []
extraVolumeMounts: []
# A sidecar that the silo needs until it has stopped belongs in initContainers, with restartPolicy: Always.
extraContainers: []
initContainers: []
# Merged into the chart's, which meet the Pod Security level "restricted" as the user 1654. The value $delete removes a key, as
# OpenShift needs for runAsUser, runAsGroup and fsGroup.
podSecurityContext: {}
securityContext: {}

serviceAccount:
  create: false
  # The default is the silos' name if the chart creates the account.
  name: ""
  annotations: {}
  # Mounts its token for the Kubernetes API, which Orleans.Raft does not need.
  automount: false
# The same as serviceAccount.name.
serviceAccountName: ""

# The application's Service.
service:
  type: ""
  port: 80
  annotations: {}

# For all objects. Pods get podLabels.
commonLabels: {}

# Anything else, by object: all, statefulSet, workers, service, headlessService, networkPolicy, podDisruptionBudget,
# serviceAccount, secret, certificate, podMonitor, prometheusRule, guard and configMap. Maps are merged by key, and lists of
# named items by name. Any other value replaces the chart's, and $delete removes it. The silo's container is named "silo".
merge: {}
