# A three-node Martlet cluster over three zones, with TLS and hourly backups. It needs the image of
# config/Containerfile and two secrets: martlet, with the keys password and cluster-secret, and
# martlet-tls, with ca.crt, tls.crt and tls.key. See docs/install.md.

# Gives each pod a stable DNS name.
apiVersion: v1
kind: Service
metadata:
  name: martlet
spec:
  clusterIP: None
  # A node cannot become ready before it has found the others.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: martlet
  ports:
    - {name: client, port: 7379, targetPort: client}
    - {name: peer, port: 7380, targetPort: peer}
    - {name: admin, port: 7381, targetPort: admin}
---
# For applications: any ready node takes any request.
apiVersion: v1
kind: Service
metadata:
  name: martlet-client
spec:
  selector:
    app.kubernetes.io/name: martlet
  ports:
    - {name: client, port: 7379, targetPort: client}
---
# With three replicas and quorums of two, one node may be away.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: martlet
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: martlet
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: martlet
spec:
  serviceName: martlet
  replicas: 3
  # After a full stop no node is ready without the others, so they have to start together.
  podManagementPolicy: Parallel
  # With Parallel, a RollingUpdate deletes a healthy pod while another is not ready, and ignores the
  # disruption budget. Apply a change with kubernetes-rollout.sh, which evicts the pods instead.
  updateStrategy:
    type: OnDelete
    # Lets `kubectl apply` change a StatefulSet that has the default strategy.
    rollingUpdate: null
  # Time for hinted handoff before the next pod is replaced.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: martlet
  template:
    metadata:
      labels:
        app.kubernetes.io/name: martlet
    spec:
      # Keep this above drain-timeout-ms, with time to sync and close the database.
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7379
        runAsGroup: 7379
        fsGroup: 7379
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # A volume ties its pod to one zone for good, so this is a requirement. Remove it if your
      # machines have no zone label: no pod would be scheduled.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: martlet
      affinity:
        podAntiAffinity:
          # Make this a requirement where there are enough machines.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: martlet
      containers:
        - name: martlet
          image: registry.example.com/martlet:latest
          ports:
            - {name: client, containerPort: 7379}
            - {name: peer, containerPort: 7380}
            - {name: admin, containerPort: 7381}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # Spreads each key's replicas over the zones. Empty where Kubernetes does not copy
            # this label from the machine to the pod: set it with `martletctl zone` then.
            - name: MARTLET_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: MARTLET_PEER_LISTEN
              value: 0.0.0.0:7380
            - name: MARTLET_PEER_ADVERTISE
              value: $(POD).martlet.$(NAMESPACE).svc:7380
            # The first of the list creates the cluster. Further pods join through these three.
            - name: MARTLET_JOIN
              value: >-
                martlet-0.martlet.$(NAMESPACE).svc:7380
                martlet-1.martlet.$(NAMESPACE).svc:7380
                martlet-2.martlet.$(NAMESPACE).svc:7380
            # The root of the volume exists from the start. So a first pod that has lost its volume
            # waits for the others, instead of creating a second cluster while they are down.
            - name: MARTLET_DATA_DIR
              value: /var/lib/martlet
            - name: MARTLET_PASSWORD_FILE
              value: /run/secrets/martlet/password
            - name: MARTLET_CLUSTER_SECRET_FILE
              value: /run/secrets/martlet/cluster-secret
            # The key exists only while the cluster secret is rotated.
            - name: MARTLET_CLUSTER_SECRET_ALTERNATE
              valueFrom:
                secretKeyRef: {name: martlet, key: cluster-secret-alternate, optional: true}
            # martletctl in the container uses these too.
            - name: MARTLET_TLS
              value: "yes"
            - name: MARTLET_TLS_CA_CERT_FILE
              value: /run/secrets/martlet-tls/ca.crt
            - name: MARTLET_TLS_CERT_FILE
              value: /run/secrets/martlet-tls/tls.crt
            - name: MARTLET_TLS_KEY_FILE
              value: /run/secrets/martlet-tls/tls.key
            # A second volume of each pod. To keep backups outside Kubernetes, use s3://BUCKET.
            - name: MARTLET_BACKUP_DESTINATION
              value: /var/backups/martlet/scheduled
            # Hard links on the data volume, from which `martletctl restore` undoes a mistake.
            - name: MARTLET_SNAPSHOT_PERIOD
              value: "60"
            # Half of the limit below. Client buffers and the page cache get the rest.
            - name: MARTLET_MEMORY
              value: auto
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          # /health answers from the first moment, also during a long recovery.
          startupProbe:
            httpGet: {path: /health, port: admin, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 60
          # Never /ready: a restart does not help a node that waits for a quorum.
          livenessProbe:
            httpGet: {path: /health, port: admin, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Unlike /ready, /serving keeps the fittest pods in the Service when all disks are full.
          readinessProbe:
            httpGet: {path: /serving, port: admin, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/martlet}
            - {name: backups, mountPath: /var/backups/martlet}
            - {name: secrets, mountPath: /run/secrets/martlet, readOnly: true}
            - {name: tls, mountPath: /run/secrets/martlet-tls, readOnly: true}
      volumes:
        - name: secrets
          secret:
            secretName: martlet
            # Octal 440.
            defaultMode: 288
        - name: tls
          secret:
            secretName: martlet-tls
            defaultMode: 288
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
    - metadata:
        name: backups
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 60Gi}
