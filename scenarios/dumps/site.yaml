# A shop whose database has one pod. Try: quorate chaos scenarios/dumps/site.yaml --survive node --rto 5m
---
apiVersion: v1
kind: Node
metadata:
  name: a1
  labels: {kubernetes.io/hostname: a1, topology.kubernetes.io/zone: eu-west-1a}
spec: {providerID: "aws:///eu-west-1a/a1"}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
  conditions: [{type: Ready, status: "True"}]
---
apiVersion: v1
kind: Node
metadata:
  name: a2
  labels: {kubernetes.io/hostname: a2, topology.kubernetes.io/zone: eu-west-1a}
spec: {providerID: "aws:///eu-west-1a/a2"}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
  conditions: [{type: Ready, status: "True"}]
---
apiVersion: v1
kind: Node
metadata:
  name: b1
  labels: {kubernetes.io/hostname: b1, topology.kubernetes.io/zone: eu-west-1b}
spec: {providerID: "aws:///eu-west-1b/b1"}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
  conditions: [{type: Ready, status: "True"}]
---
apiVersion: v1
kind: Pod
metadata:
  namespace: traefik
  name: traefik-0
  labels: {app: traefik, pod-template-hash: 5d9}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: traefik-5d9, controller: true}]
spec:
  nodeName: a2
  containers:
    - name: traefik
      image: traefik:v3
status: {conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Pod
metadata:
  namespace: traefik
  name: traefik-1
  labels: {app: traefik, pod-template-hash: 5d9}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: traefik-5d9, controller: true}]
spec:
  nodeName: b1
  containers:
    - name: traefik
      image: traefik:v3
status: {conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: traefik, name: traefik}
spec: {type: LoadBalancer, selector: {app: traefik}, ports: [{port: 443}]}
---
apiVersion: v1
kind: Pod
metadata:
  namespace: shop
  name: web-0
  labels: {app: web, pod-template-hash: 5d9}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5d9, controller: true}]
spec:
  nodeName: a2
  containers:
    - name: web
      image: example.com/web:1
      env: [{name: DATABASE_URL, value: "postgres://postgres:5432/shop"}]
status: {conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Pod
metadata:
  namespace: shop
  name: web-1
  labels: {app: web, pod-template-hash: 5d9}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5d9, controller: true}]
spec:
  nodeName: b1
  containers:
    - name: web
      image: example.com/web:1
      env: [{name: DATABASE_URL, value: "postgres://postgres:5432/shop"}]
status: {conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: shop, name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Pod
metadata:
  namespace: shop
  name: postgres-0
  labels: {app: postgres}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: postgres, controller: true}]
spec:
  nodeName: a1
  containers:
    - name: postgres
      image: postgres:17
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
status: {conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: shop, name: postgres}
spec: {selector: {app: postgres}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {namespace: shop, name: data}
spec: {volumeName: data}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: data, labels: {topology.kubernetes.io/zone: eu-west-1a}}
spec: {accessModes: [ReadWriteOnce]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: shop, name: shop}
spec:
  ingressClassName: traefik
  rules:
    - host: shop.example.com
      http: {paths: [{path: /, backend: {service: {name: web}}}]}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.apps}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: system-cluster-critical}, value: 2000000000}
