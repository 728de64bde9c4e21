# Three peers (docs/operating/production.md). They found their mesh together at the first start.
apiVersion: v1
kind: Service
metadata:
  name: mesh
spec:
  clusterIP: None
  # No peer is ready before a majority has met, so they must find each other while they are not.
  publishNotReadyAddresses: true
  selector: { app: mesh }
  ports:
    - { name: mesh, port: 4001 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mesh
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: mesh }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mesh
spec:
  serviceName: mesh
  replicas: 3
  # By default, the second pod would wait for the first, and the first for a majority.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: mesh }
  template:
    metadata:
      labels: { app: mesh }
    spec:
      # A peer hands its actors over and closes within 9 seconds.
      terminationGracePeriodSeconds: 15
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: mesh }
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        # Otherwise each start would open the peer's private files to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: mesh
          image: my-mesh:1
          args:
            - node
            - --actors=actors.js
            - --listen=0.0.0.0:4001
            - --join=mesh:4001
            - --expect=3
            - --secret-file=/secret/mesh.secret
            - --metrics=0.0.0.0:9464
          ports:
            - { name: mesh, containerPort: 4001 }
            - { name: metrics, containerPort: 9464 }
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          # A new pod waits for the same copies as /readyz, and an upgrade or a drain waits for the pod.
          # /readyz itself would take all pods out of your services as soon as one is lost.
          readinessProbe:
            httpGet: { path: /servingz, port: metrics }
            timeoutSeconds: 5
          # The peer's memory budget is three quarters of this limit, unless --memory says otherwise.
          # No processor limit: a throttled peer answers late, and the others may consider it lost.
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secret, mountPath: /secret }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secret
          secret: { secretName: mesh, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
