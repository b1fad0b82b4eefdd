# Traefik in front of the web server of ci/lab/lib/users.sh, in its namespace.
apiVersion: v1
kind: List
items:
  - { apiVersion: v1, kind: ServiceAccount, metadata: { name: traefik } }
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata: { name: traefik }
    rules:
      - { apiGroups: [""], resources: [namespaces, services, secrets, configmaps], verbs: [get, list, watch] }
      - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
      - { apiGroups: [gateway.networking.k8s.io], resources: ["*"], verbs: [get, list, watch, update] }
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata: { name: traefik }
    roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: traefik }
    subjects: [{ kind: ServiceAccount, name: traefik, namespace: users }]
  - apiVersion: apps/v1
    kind: Deployment
    metadata: { name: traefik }
    spec:
      replicas: 3
      minReadySeconds: 3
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
              matchLabelKeys: [pod-template-hash]
              labelSelector: { matchLabels: { app: traefik } }
          containers:
            - name: traefik
              image: docker.io/lab/traefik:1
              imagePullPolicy: Never
              args:
                - --global.checknewversion=false
                - --entrypoints.web.address=:8000
                - --entrypoints.web.proxyprotocol.trustedips=10.88.0.0/24
                - --entrypoints.web.transport.lifecycle.requestacceptgracetimeout=5s
                - --providers.providersthrottleduration=100ms
                # Through the address of the Service, where a repeated SYN gets another pod.
                - --providers.kubernetesgateway.nativelbbydefault=true
                - --providers.kubernetesgateway.statusaddress.service.name=traefik
                - --providers.kubernetesgateway.statusaddress.service.namespace=users
              # Through a route: it listens before it has read them.
              startupProbe: { httpGet: { path: /, port: 8000 }, periodSeconds: 1, failureThreshold: 100 }
  - apiVersion: v1
    kind: Service
    metadata: { name: traefik, annotations: { quorate.dev/proxy-protocol: "true" } }
    spec: { type: LoadBalancer, externalTrafficPolicy: Local, selector: { app: traefik }, ports: [{ port: 80, targetPort: 8000 }] }
  - apiVersion: gateway.networking.k8s.io/v1
    kind: GatewayClass
    metadata: { name: traefik }
    spec: { controllerName: traefik.io/gateway-controller }
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    metadata: { name: web }
    spec: { gatewayClassName: traefik, listeners: [{ name: web, protocol: HTTP, port: 8000 }] }
  - apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    metadata: { name: web }
    spec: { parentRefs: [{ name: web }], rules: [{ backendRefs: [{ name: web, port: 80 }] }] }
