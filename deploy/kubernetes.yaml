# Three database nodes. First create the certificates as a Secret:
#   cluster certs certs --cluster shop --nodes db-0,db-1,db-2 --clients web \
#     --hosts db-sql,db-sql.shop,db-sql.shop.svc,db-sql.shop.svc.cluster.local,localhost,127.0.0.1
#   openssl rand -hex 32 > certs/sql.token
#   kubectl create namespace shop
#   kubectl create secret generic db-certs --namespace shop \
#     $(printf -- '--from-file=%s ' certs/authority.crt certs/gossip.key certs/sql.token certs/db-*)
# The Secret has no key of the CA or of a client. Store authority.key offline.
# libSQL clients connect to https://db-sql.shop:8080 from any namespace, with that token, and trust authority.crt.
# ClusterClient connects to db.shop:7947. From your own machine, connect to https://localhost:8080 after:
#   kubectl port-forward --namespace shop service/db-sql 8080
# Once the pods are ready, rule out a second bootstrap, even by three pods with new volumes:
#   kubectl set env statefulset/db --namespace shop CLUSTER_BOOTSTRAP=never
# Further pods are spares, which replace a failed voter: add their certificates to the Secret, and `kubectl scale`.
# Before scaling down, run `kubectl exec --namespace shop db-0 -- cluster remove db-3` for each pod that goes.
# For placed shards, apply kustomization.yaml instead.
# After an incident: kubectl exec --namespace shop db-0 -- cluster trace - | tar xf -
# To restore a backup or recover from quorum loss, follow docs/guides/kubernetes-recovery.md.
apiVersion: v1
kind: Service
metadata:
  name: db
  namespace: shop
  labels: { app: db }
spec:
  clusterIP: None
  # Nodes find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: db }
  ports:
    # They only name SRV records, such as _gossip._tcp.db. Gossip also uses UDP, which a headless Service does not filter.
    - { name: gossip, port: 7946 }
    - { name: messages, port: 7947 }
    - { name: admin, port: 7948 }
---
apiVersion: v1
kind: Service
metadata:
  name: db-sql
  namespace: shop
  annotations:
    # Traefik ignores `appProtocol` for an Ingress. It must also trust the CA: see docs/guides/deploy.md.
    traefik.ingress.kubernetes.io/service.serversscheme: https
spec:
  # Unlike `db`, it has only the pods that are ready.
  selector: { app: db }
  ports:
    - { name: sql, port: 8080, appProtocol: https }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: db
  namespace: shop
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: db } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
  namespace: shop
spec:
  serviceName: db
  replicas: 3
  # A voter is ready only when a majority runs, so they start together. A rollout waits for each updated pod, but not
  # for a pod that was unready before it: check `cluster status` first.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector: { matchLabels: { app: db } }
  template:
    metadata:
      labels: { app: db }
    spec:
      # Above the sum of CLUSTER_SQL_DRAIN_DELAY_MS, 10 s for open transactions, CLUSTER_LEAVE_QUORUM_WAIT_MS and the time to hand over sessions.
      terminationGracePeriodSeconds: 120
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: db } }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: db } }
      containers:
        - name: node
          image: db:1 # built from deploy/Dockerfile
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          env:
            - { name: CLUSTER_NODE_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: CLUSTER_NAME, value: shop }
            # IPv4 or IPv6, with the default ports 7946 and 7947.
            - { name: CLUSTER_BIND, value: '$(POD_IP)' }
            - { name: CLUSTER_TRANSPORT_ADVERTISE, value: '$(POD_IP)' }
            # All interfaces, of IPv4 too: `kubectl port-forward` connects to the pod's localhost.
            - { name: CLUSTER_TRANSPORT_BIND, value: '[::]:7947' }
            - { name: CLUSTER_ADMIN_BIND, value: '[::]:7948' }
            - { name: CLUSTER_SQL_BIND, value: '[::]:8080' }
            # The Service still routes to a pod for some seconds after its SIGTERM.
            - { name: CLUSTER_SQL_DRAIN_DELAY_MS, value: '10000' }
            - { name: CLUSTER_JOIN, value: 'db:7946' }
            - { name: CLUSTER_VOTERS_EXPECT, value: '3' }
            - { name: CLUSTER_DATA_DIR, value: /data }
            # For continuous backup, set CLUSTER_BACKUPS_TO, and the AWS_ variables from a Secret: see docs/guides/backups.md.
            - { name: CLUSTER_TLS_CA, value: /certs/authority.crt }
            - { name: CLUSTER_TLS_CERT, value: '/certs/$(CLUSTER_NODE_ID).crt' }
            - { name: CLUSTER_TLS_KEY, value: '/certs/$(CLUSTER_NODE_ID).key' }
            - { name: CLUSTER_GOSSIP_KEYS_FILE, value: /certs/gossip.key }
            - { name: CLUSTER_SQL_TOKEN_FILE, value: /certs/sql.token }
            - { name: CLUSTER_SQL_TLS_CERT, value: '$(CLUSTER_TLS_CERT)' }
            - { name: CLUSTER_SQL_TLS_KEY, value: '$(CLUSTER_TLS_KEY)' }
          ports:
            - { name: gossip, containerPort: 7946, protocol: UDP }
            - { name: messages, containerPort: 7947 }
            - { name: admin, containerPort: 7948 }
            - { name: sql, containerPort: 8080 }
          # Replaying a long Raft log takes time.
          startupProbe:
            httpGet: { path: /startupz, port: admin }
            periodSeconds: 5
            failureThreshold: 240
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 5
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: certs, mountPath: /certs, readOnly: true }
      volumes:
        - name: certs
          secret: { secretName: db-certs, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
