# Three silos in three zones, with backups and without certificates. docs/deployment.md has the procedures, and the commands
# that create the two Secrets. In your copy, CHANGE the image, the memory, and the size and the storageClassName of the volume.
# For anything else, render the chart with your own values. eng/render-kubernetes.sh renders this file.
# A second barrier beside the secret: each port admits only the pods that need it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shop
spec:
  podSelector:
    matchExpressions:
      - { key: app.kubernetes.io/name, operator: In, values: [shop, shop-workers] }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchExpressions:
              - { key: app.kubernetes.io/name, operator: In, values: [shop, shop-workers] }
      ports:
        - port: silo
        - port: clustering
    # For Prometheus and the chart's guard. kubectl exec and port-forward need no rule.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: shop-guard
      ports:
        - port: admin
    - ports:
        - port: http
---
# Gives each pod a DNS name. The pods must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: shop-silos
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: shop
  ports:
    - { name: clustering, port: 11311, targetPort: clustering }
    - { name: admin, port: 8081, targetPort: admin }
---
# The application, on the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector:
    app.kubernetes.io/name: shop
  ports:
    - { name: http, port: 80, targetPort: http }
---
# A node is drained only while all other silos are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: shop
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
  # The chart's next upgrade compares its values with these.
  annotations:
    orleans-raft/chart: orleans-raft
    orleans-raft/silos: "3"
    orleans-raft/scheme: http
spec:
  # Never autoscale this, and remove a silo before you lower the number.
  replicas: 3
  serviceName: shop-silos
  # The cluster's first start needs all pods, and a full shutdown must stop them together.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: shop
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shop
        orleans-raft/cluster: shop
    spec:
      # Strict, because a volume usually ties its pod to the zone in which it first ran.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: shop
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: shop
      # 5 s for preStop, and the 30 s that .NET gives a host to stop.
      terminationGracePeriodSeconds: 45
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
      containers:
        - name: silo
          image: "shop:1"
          ports:
            - { name: http, containerPort: 8080 }
            - { name: admin, containerPort: 8081 }
            - { name: silo, containerPort: 11111 }
            - { name: clustering, containerPort: 11311 }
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
              value: "0"
            # Every pod with a volume, up to nine. Those that do not vote are spares, which replace a lost voter.
            - name: Orleans__Clustering__Voters
              value: shop-0=shop-0.shop-silos:11311,shop-1=shop-1.shop-silos:11311,shop-2=shop-2.shop-silos:11311
            - name: Orleans__Clustering__VoterCount
              value: "3"
            - name: Orleans__Clustering__EvictAfter
              value: "00:00:06"
            - name: Orleans__Clustering__Secret
              valueFrom:
                secretKeyRef: { name: shop, key: clustering-secret }
            - name: Orleans__Clustering__AlternateSecret
              valueFrom:
                secretKeyRef: { name: shop, key: alternate-clustering-secret, optional: true }
            - name: Orleans__Raft__DataDirectory
              value: /data/raft
            - name: Orleans__Raft__HoldsReplicas
              value: "true"
            # From 1.35 on, Kubernetes copies this label from the node to the pod. Without it, the silo has no zone.
            - name: Orleans__Raft__Zone
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: Orleans__Raft__Admin__Url
              value: http://*:8081
            - name: Orleans__Raft__Admin__Token
              valueFrom:
                secretKeyRef: { name: shop, key: admin-token }
            - name: Orleans__Raft__Admin__ViewToken
              valueFrom:
                secretKeyRef: { name: shop, key: view-token }
            # The endpoint is for a server other than Amazon S3, and a pod with a role needs no keys.
            - name: Orleans__Raft__Backup__Interval
              value: "1.00:00:00"
            - name: Orleans__Raft__Backup__IncrementInterval
              value: "00:05:00"
            - name: Orleans__Raft__Backup__S3__Bucket
              valueFrom:
                secretKeyRef: { name: shop-backups, key: bucket }
            - name: Orleans__Raft__Backup__S3__Region
              valueFrom:
                secretKeyRef: { name: shop-backups, key: region }
            - name: Orleans__Raft__Backup__S3__ServiceUrl
              valueFrom:
                secretKeyRef: { name: shop-backups, key: endpoint, optional: true }
            - name: Orleans__Raft__Backup__S3__AccessKey
              valueFrom:
                secretKeyRef: { name: shop-backups, key: access-key, optional: true }
            - name: Orleans__Raft__Backup__S3__SecretKey
              valueFrom:
                secretKeyRef: { name: shop-backups, key: secret-key, optional: true }
            # For "kubectl exec shop-0 -- orleans-raft status".
            - name: ORLEANS_RAFT_URL
              value: http://localhost:8081
            - name: ORLEANS_RAFT_TOKEN
              valueFrom:
                secretKeyRef: { name: shop, key: admin-token }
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
            limits:
              memory: 1Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
