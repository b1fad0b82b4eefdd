# For long searches with an operator's mistakes. One world in seven has them, so these two shards have 100,000 such runs:
# `quorate chaos ci/searches/operator-mistakes.yaml --swarm 700000 --shard 13/14 --json 13.json`, and the same for 14/14. It has
# neither clients nor agents, which take most of the time of a run and delete no machine.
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
    - { name: cp-a, provider: a, region: fsn1, machineType: cx33, image: ubuntu-24.04, count: 2, roles: [control-plane] }
    - { name: cp-b, provider: b, region: nbg1, machineType: cx33, image: ubuntu-24.04, count: 1, roles: [control-plane] }
    - { name: w-a, provider: a, region: fsn1, machineType: cx33, image: ubuntu-24.04, count: 1, roles: [worker] }
    - { name: w-b, provider: b, region: nbg1, machineType: cx33, image: ubuntu-24.04, autoscale: { min: 1, max: 3 }, roles: [worker] }
    # It is no node, so Kubernetes knows no sign of life of it. No load balancer uses it, because that would bring clients.
    - { name: edge, provider: b, region: nbg1, machineType: cx33, image: ubuntu-24.04, count: 1, roles: [load-balancer] }
  standbys: { pools: [cp-a, cp-b], home: ~/standby }
  workloads: [{ name: web, replicas: 3, requests: { cpu: 1500m, memory: 1Gi } }]
