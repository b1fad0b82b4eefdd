# Traefik for the Ingresses of all namespaces, with a pod at each provider, on port 80 of the load balancers.
apiVersion: v1
kind: Namespace
metadata: { name: gateway }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: traefik, namespace: gateway }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: traefik }
rules:
  - { apiGroups: [""], resources: [nodes, services, secrets], verbs: [get, list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses, ingressclasses], verbs: [get, list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: traefik }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: traefik }
subjects: [{ kind: ServiceAccount, name: traefik, namespace: gateway }]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: { name: traefik }
spec: { controller: traefik.io/ingress-controller }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: traefik, namespace: gateway }
spec:
  replicas: 3
  selector: { matchLabels: { app: traefik } }
  template:
    metadata: { labels: { app: traefik } }
    spec:
      serviceAccountName: traefik
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: quorate.dev/provider
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app: traefik } }
      containers:
        - name: traefik
          image: docker.io/library/traefik:v3.7.1
          args:
            - --global.checknewversion=false
            - --entrypoints.web.address=:8000
            # It serves on while the load balancers notice that it is leaving.
            - --entrypoints.web.transport.lifecycle.requestacceptgracetimeout=5s
            # Through the address of a Service, so that a connection to a lost pod goes to another one.
            - --providers.kubernetesingress.nativelbbydefault=true
          resources: { requests: { cpu: 50m, memory: 64Mi } }
          readinessProbe: { tcpSocket: { port: 8000 } }
---
apiVersion: v1
kind: Service
metadata: { name: traefik, namespace: gateway }
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector: { app: traefik }
  ports: [{ port: 80, targetPort: 8000 }]
