# etcd as an application, with one member at each provider. No annotation tells Quorate what it is.
apiVersion: v1
kind: Service
metadata: { name: kv }
spec: { selector: { app: kv }, ports: [{ port: 2379 }] }
---
apiVersion: v1
kind: Service
metadata: { name: peers }
spec: { clusterIP: None, publishNotReadyAddresses: true, selector: { app: kv }, ports: [{ port: 2380 }] }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: kv }
spec: { minAvailable: 2, selector: { matchLabels: { app: kv } } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: kv }
spec:
  serviceName: peers
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: kv } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 2Gi } } }
  template:
    metadata: { labels: { app: kv } }
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: quorate.dev/provider, labelSelector: { matchLabels: { app: kv } } }
      volumes: [{ name: scripts, configMap: { name: scripts } }]
      containers:
        - name: main
          image: docker.io/lab/volumes:1
          command: [python3, /scripts/start.py, "100", "1", etcd/member/snap/db]
          args:
            - etcd
            - --name=$(POD)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD).peers:2379
            - --initial-advertise-peer-urls=http://$(POD).peers:2380
            - --initial-cluster=kv-0=http://kv-0.peers:2380,kv-1=http://kv-1.peers:2380,kv-2=http://kv-2.peers:2380
            - --heartbeat-interval=250
            - --election-timeout=2500
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: WITNESS, valueFrom: { configMapKeyRef: { name: scripts, key: witness } } }
            - { name: FIRST_START, valueFrom: { configMapKeyRef: { name: first-start, key: kv, optional: true } } }
          readinessProbe: { httpGet: { path: /readyz, port: 2379 }, periodSeconds: 2, timeoutSeconds: 3 }
          volumeMounts: [{ name: data, mountPath: /data }, { name: scripts, mountPath: /scripts }]
