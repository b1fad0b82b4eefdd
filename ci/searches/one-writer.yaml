# For long searches for a volume with two writers: `quorate chaos ci/searches/one-writer.yaml --swarm 100000`. It has neither
# clients nor agents, which take most of the time of a run and move no volume.
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  kubernetes:
    version: 1.35.2
    cni: { name: flannel }
    etcd: { heartbeat: 1s, election: 10s }
  failover: { volumes: true, endpoints: false, detours: false }
  providers:
    - { name: a, type: hetzner, credentials: { env: HCLOUD_TOKEN }, networkCidr: 10.10.0.0/16 }
    - { name: b, type: hetzner, credentials: { env: HCLOUD_TOKEN }, networkCidr: 10.20.0.0/16 }
    - { name: own, type: static }
  nodePools:
    - { name: cp, provider: a, region: fsn1, machineType: cx33, image: ubuntu-24.04, count: 3, roles: [control-plane] }
    - { name: w-a, provider: a, region: fsn1, machineType: cx33, image: ubuntu-24.04, count: 1, roles: [worker] }
    - { name: w-b, provider: b, region: nbg1, machineType: cx33, image: ubuntu-24.04, count: 2, roles: [worker] }
    - { name: own, provider: own, hosts: [{ address: 203.0.113.11 }], capacity: { cpu: 4, memory: 8Gi }, roles: [worker] }
  storage: { engine: longhorn, replicas: 3, spread: node }
  workloads: [{ name: db, replicas: 4, data: { size: 1Gi } }]
