# etcd with a wrong annotation: a member with an empty volume cannot rejoin.
apiVersion: v1
kind: Service
metadata: { name: member, labels: { app: member } }
spec: { clusterIP: None, publishNotReadyAddresses: true, selector: { app: member }, ports: [{ port: 2380 }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: member, labels: { app: member }, annotations: { quorate.dev/replicas-needed: "2" } }
spec:
  serviceName: member
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: member } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
  template:
    metadata: { labels: { app: member } }
    spec:
      terminationGracePeriodSeconds: 5
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: member } } }
      containers:
        - name: main
          image: docker.io/lab/volumes:1
          command:
            - etcd
            - --name=$(POD)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD).member:2379
            - --initial-advertise-peer-urls=http://$(POD).member:2380
            - --initial-cluster=member-0=http://member-0.member:2380,member-1=http://member-1.member:2380,member-2=http://member-2.member:2380
            - --heartbeat-interval=250
            - --election-timeout=2500
          env: [{ name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]
          readinessProbe: { httpGet: { path: /readyz, port: 2379 }, periodSeconds: 2, timeoutSeconds: 3 }
          volumeMounts: [{ name: data, mountPath: /data }]
