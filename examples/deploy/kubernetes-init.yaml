# Founds the mesh on the volume of the first pod (docs/operating/production.md). Create it once, by hand, before kubernetes.yaml.
# Keep it out of automatic deployments: after the loss of that volume, it would found a second mesh.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-mesh-0
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 10Gi }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: mesh-init
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: init
          image: my-mesh:1
          args:
            - init
            - --secret-file=/secret/mesh.secret
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secret, mountPath: /secret }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-mesh-0 }
        - name: secret
          secret: { secretName: mesh, defaultMode: 0440 }
