# A shop on a single kubeadm node, for tests.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: {name: old, labels: {kubernetes.io/arch: amd64}}
  - apiVersion: v1
    kind: Pod
    metadata:
      name: etcd-old
      namespace: kube-system
      ownerReferences: [{apiVersion: v1, kind: Node, name: old, controller: true}]
    spec: {nodeName: old, containers: [{name: etcd}]}
  - apiVersion: v1
    kind: Secret
    metadata: {name: db, namespace: shop}
    stringData: {password: hunter2}
  - apiVersion: v1
    kind: Service
    metadata: {name: web, namespace: shop}
    spec: {type: NodePort, selector: {app: web}, ports: [{port: 443, nodePort: 30443}]}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, namespace: shop}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          nodeSelector: {kubernetes.io/hostname: old}
          containers:
            - name: web
              args: [--password=hunter2]
              env: [{name: PASSWORD, value: hunter2}]
              resources: {requests: {cpu: 200m, memory: 256Mi}}
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db, namespace: shop}
    spec:
      replicas: 1
      selector: {matchLabels: {app: db}}
      template:
        metadata: {labels: {app: db}}
        spec:
          tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
          containers: [{name: postgres, image: "postgres:17"}]
      volumeClaimTemplates:
        - metadata: {name: data}
          spec: {storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
