# The shop: two web servers and PostgreSQL. They have only startup probes, which cost a busy host nothing later.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: postgres }
spec:
  serviceName: postgres
  selector: { matchLabels: { app: postgres } }
  template:
    metadata: { labels: { app: postgres } }
    spec:
      securityContext: { runAsUser: 26, runAsGroup: 26 }
      containers:
        - name: postgres
          image: docker.io/lab/shop:1
          imagePullPolicy: Never
          command: [sh, -c, sh /shop/create-database && exec postgres]
          env:
            - { name: PGDATA, value: /data/postgres }
            - { name: PGPASSWORD, valueFrom: { secretKeyRef: { name: postgres, key: password } } }
          lifecycle: { preStop: { exec: { command: [sh, -c, kill -INT 1] } } }
          resources: { requests: { cpu: 300m, memory: 128Mi } }
          startupProbe: { tcpSocket: { port: 5432 }, periodSeconds: 2, failureThreshold: 150 }
          volumeMounts: [{ name: data, mountPath: /data }, { name: shop, mountPath: /shop }]
      volumes: [{ name: shop, configMap: { name: shop } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 8Gi } } }
---
apiVersion: v1
kind: Service
metadata: { name: postgres }
spec:
  selector: { app: postgres }
  ports: [{ port: 5432 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: docker.io/lab/shop:1
          imagePullPolicy: Never
          command: [python3, /shop/shop.py, 0.0.0.0, "8080"]
          env:
            - { name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: PGHOST, value: postgres }
            - { name: PGUSER, value: postgres }
            - { name: PGSSLMODE, value: require }
            - { name: PGPASSWORD, valueFrom: { secretKeyRef: { name: postgres, key: password } } }
          resources: { requests: { cpu: 150m, memory: 64Mi } }
          startupProbe: { httpGet: { path: /healthz, port: 8080 }, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150 }
          volumeMounts: [{ name: shop, mountPath: /shop }]
      volumes: [{ name: shop, configMap: { name: shop } }]
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  type: NodePort
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }]
