# What runs beside the database in ci/lab/lanes/operators.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local }
provisioner: lab.quorate.dev/local
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: provisioner, namespace: default }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: lab-provisioner }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:persistent-volume-provisioner" }
subjects: [{ kind: ServiceAccount, name: provisioner, namespace: default }]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: provisioner, namespace: default }
spec:
  selector: { matchLabels: { app: provisioner } }
  template:
    metadata: { labels: { app: provisioner } }
    spec:
      serviceAccountName: provisioner
      terminationGracePeriodSeconds: 1
      containers:
        - name: provisioner
          image: docker.io/lab/python:1
          args: [/program/provisioner.py]
          env: [{ name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]
          volumeMounts: [{ name: program, mountPath: /program }, { name: volumes, mountPath: /var/lib/lab-volumes }]
      volumes:
        - { name: program, configMap: { name: provisioner } }
        - { name: volumes, hostPath: { path: /var/lib/lab-volumes, type: DirectoryOrCreate } }
---
# A node-local Service. The lane's clients use the network namespaces of these pods, which no drain evicts.
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: node-local, namespace: default }
spec:
  selector: { matchLabels: { app: node-local } }
  template:
    metadata: { labels: { app: node-local } }
    spec:
      tolerations: [{ operator: Exists }]
      containers: [{ name: node-local, image: "docker.io/lab/web:1", args: [node-local] }]
---
apiVersion: v1
kind: Service
metadata: { name: node-local, namespace: default }
spec:
  clusterIP: 10.96.0.81
  internalTrafficPolicy: Local
  selector: { app: node-local }
  ports: [{ port: 80, targetPort: 8080 }]
