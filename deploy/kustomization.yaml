# kubernetes.yaml with placed shards: 24 shards of three replicas each, on six pods. The number of shards never changes.
# Create the Secret as kubernetes.yaml describes, with `--nodes db-0,db-1,db-2,db-3,db-4,db-5`. Then, from the parent directory:
#   kubectl apply --kustomize deploy
# On a cluster that runs kubernetes.yaml, its rollout adds the shards.
# Once the pods are ready, rule out a second bootstrap:
#   kubectl set env statefulset/db --namespace shop CLUSTER_BOOTSTRAP=never
# Before you scale or replace machines, read "Placed shards on Kubernetes" in docs/guides/deploy.md.
#
# The probes keep their paths. A pod that has lost a replica fails only /readyz, which stops a rollout. It is not restarted, and the
# headless Service still lists it, so it can be refilled.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - kubernetes.yaml
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: db
        namespace: shop
      spec:
        replicas: 6
        # Never `Delete`: a pod whose wait for a leave permit has timed out may have the last replica of a shard.
        persistentVolumeClaimRetentionPolicy: { whenScaled: Retain, whenDeleted: Retain }
        template:
          spec:
            # Above the sum of CLUSTER_LEAVE_QUORUM_WAIT_MS, CLUSTER_SQL_DRAIN_DELAY_MS, 10 s for open transactions and 60 s for the leave.
            terminationGracePeriodSeconds: 720
            containers:
              - name: node
                # A hung node cannot handle SIGTERM. Without a grace period of their own, these probes would wait for the pod's.
                startupProbe: { terminationGracePeriodSeconds: 120 }
                livenessProbe: { terminationGracePeriodSeconds: 120 }
                env:
                  - { name: CLUSTER_SHARDS, value: '24' }
                  - { name: CLUSTER_SHARD_REPLICAS, value: '3' }
                  # A stopping pod may have to wait until the replicas of other stopped pods are rebuilt.
                  - { name: CLUSTER_LEAVE_QUORUM_WAIT_MS, value: '600000' }
                  # From 1.35, Kubernetes copies this label from the machine to the pod. Without it, the value is empty.
                  - name: CLUSTER_DATACENTER
                    valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
                  # Zones have a fast network between them.
                  - { name: CLUSTER_SWIM_WAN_TIMES, value: '1' }
                  # Keeps the replicas of a shard apart if pods share a machine. Its name may have up to 64 characters.
                  - { name: CLUSTER_RACK, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
                # 1 GiB, plus 128 MiB for each shard: one pod can come to host all of them.
                resources:
                  requests: { cpu: '1', memory: 4Gi }
                  limits: { memory: 4Gi }
