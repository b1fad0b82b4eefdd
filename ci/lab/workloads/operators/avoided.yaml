# The workloads that the step `avoid` of ci/lab/lanes/operators adds.
apiVersion: apps/v1
kind: Deployment
metadata: { name: plain, namespace: default }
spec:
  replicas: 3
  selector: { matchLabels: { app: plain } }
  template:
    metadata: { labels: { app: plain } }
    spec:
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: quorate.dev/provider, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: plain } } }
      containers: [{ name: plain, image: "docker.io/lab/web:1", args: [plain] }]
---
apiVersion: v1
kind: Service
metadata: { name: plain, namespace: default }
spec: { clusterIP: 10.96.0.80, selector: { app: plain }, ports: [{ port: 80, targetPort: 8080 }] }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: plain, namespace: default }
spec: { maxUnavailable: 1, selector: { matchLabels: { app: plain } } }
---
# The first three pods run at three providers. The last one is created only while all of them are ready.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: ordered, namespace: default }
spec:
  replicas: 4
  podManagementPolicy: OrderedReady
  serviceName: ordered
  selector: { matchLabels: { app: ordered } }
  template:
    metadata: { labels: { app: ordered } }
    spec:
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: quorate.dev/provider, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: ordered } } }
      containers: [{ name: ordered, image: "docker.io/lab/web:1", args: [ordered] }]
---
apiVersion: v1
kind: Service
metadata: { name: ordered, namespace: default }
spec: { selector: { app: ordered }, ports: [{ port: 80, targetPort: 8080 }] }
