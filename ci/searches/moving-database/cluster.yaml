# For long searches in which a database on local volumes moves:
# `quorate chaos ci/searches/moving-database/cluster.yaml --swarm 100000`. It has neither clients nor agents, which take most
# of the time of a run and move no replica.
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  kubernetes:
    version: 1.35.2
    cni: { name: flannel }
    etcd: { heartbeat: 1s, election: 10s }
  providers:
    - { name: a, type: hetzner, credentials: { env: HCLOUD_TOKEN }, networkCidr: 10.10.0.0/16 }
    - { name: b, type: hetzner, credentials: { env: HCLOUD_TOKEN }, networkCidr: 10.20.0.0/16 }
  nodePools:
    - { name: cp, provider: a, region: fsn1, machineType: cx33, image: ubuntu-24.04, count: 1, roles: [control-plane] }
    - { name: w-a, provider: a, region: fsn1, machineType: cx33, image: ubuntu-24.04, count: 2, roles: [worker] }
    - { name: w-b, provider: b, region: nbg1, machineType: cx33, image: ubuntu-24.04, count: 2, roles: [worker] }
  workloadsFrom: [objects.yaml]
  workloads:
    - { name: operator, requests: { cpu: 100m, memory: 128Mi } }
    - name: db
      operator: operator
      data: { size: 8Gi, writes: 50/s, replication: { lag: 2s, failover: 25s } }
