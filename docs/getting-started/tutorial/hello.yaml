# A web server with two pods, on port 30080 of every node.
apiVersion: apps/v1
kind: Deployment
metadata: { name: hello }
spec:
  replicas: 2
  selector: { matchLabels: { app: hello } }
  template:
    metadata: { labels: { app: hello } }
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Lets a lost node's pod start on the other worker node.
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app: hello } }
      containers:
        - name: hello
          image: docker.io/traefik/whoami:v1.11
          args: [--port=8080]
          resources: { requests: { cpu: 10m, memory: 16Mi } }
          readinessProbe: { httpGet: { path: /, port: 8080 } }
---
apiVersion: v1
kind: Service
metadata: { name: hello }
spec:
  type: NodePort
  selector: { app: hello }
  ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }]
