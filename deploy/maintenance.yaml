# A pod that mounts the volumes of stopped silos, to run orleans-raft on their data directories. deploy/recovery.md has the
# procedures. Scale the StatefulSet to 0 first, and delete this pod before you scale it up again. No Kubernetes cluster
# has run this file. "CHANGE" marks what to adapt.
apiVersion: v1
kind: Pod
metadata:
  name: shop-maintenance
  labels:
    # Not the silos' label, so that the Services and the disruption budget leave it out.
    app.kubernetes.io/name: shop-maintenance
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  # As in kubernetes.yaml, so that the silos can read what the tool writes.
  securityContext:
    runAsNonRoot: true
    runAsUser: 1654
    runAsGroup: 1654
    fsGroup: 1654
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: tool
      # CHANGE: the image that the silos run.
      image: shop:1
      command: [sleep, infinity]
      resources:
        requests: { cpu: 100m, memory: 1Gi }
        limits: { memory: 1Gi }
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        # Where the silo has it, so that the command from orleans-raft status works as printed.
        - { name: data, mountPath: /data }
        # CHANGE: for a second survivor.
        # - { name: second, mountPath: /second }
        - { name: tmp, mountPath: /tmp }
  volumes:
    - name: data
      persistentVolumeClaim:
        # CHANGE: the claim of the silo that has survived.
        claimName: data-shop-0
    # - name: second
    #   persistentVolumeClaim:
    #     claimName: data-shop-3
    - name: tmp
      emptyDir: {}
