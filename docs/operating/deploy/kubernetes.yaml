# Three peers, with the image of the starter's Dockerfile (../production.md). They found their mesh together at the first start.

# For your Ingress or Gateway. It lists only the pods that serve.
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: { app: mesh }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# For the peers, to find each other.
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
      # After preStop, a peer takes up to 31 s for its requests, and 34 s to leave. The last one waits up to 15 s for its archive.
      terminationGracePeriodSeconds: 90
      # These would be variables such as MESH_PORT.
      enableServiceLinks: false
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
          # These follow the ENTRYPOINT of the image.
          args:
            - --listen=0.0.0.0:4001
            - --join=mesh:4001
            - --expect=3
            - --secret-file=/secret/mesh.secret
          # Makes glibc give freed buffers back. With more than 1 GiB of memory, leave it out.
          env:
            - { name: MALLOC_MMAP_THRESHOLD_, value: "131072" }
          # PROXIES, MESH_ARCHIVE with its credentials, and your app's own settings.
          envFrom:
            - secretRef: { name: mesh-env }
          # An Ingress learns only a moment later that the pod ends. This action needs Kubernetes 1.30.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          ports:
            - { name: http, containerPort: 8080 }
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
            # A peer that is cut off from the others answers 503, here and to each call. By default, it would get calls for another 30 s.
            periodSeconds: 1
            failureThreshold: 2
          # The peer's memory budget is three quarters of this limit, unless --memory says otherwise.
          # The peer's workers share the limit, so add what their models and native libraries take.
          # At the limit, Kubernetes kills the peer with its workers, unless the kubelet has singleProcessOOMKill: true.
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
