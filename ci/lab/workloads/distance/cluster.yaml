# The lab's cluster and its shop, for the simulator. `predict` and sim/chaos/tests/world/distance.rs fill in the placeholders.
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: qlab }
spec:
  kubernetes: { version: 1.35.0, cni: { name: bridge }, etcd: { heartbeat: 250ms, election: 2500ms } }
  mesh: { cidr: 10.88.0.0/24 }
  failover: { pods: true, degraded: @DEGRADED@ }
  @LOCAL@trafficDistribution: PreferSameProvider
  providers:
    - { name: a, type: libvirt, endpoint: "lxc:///?roots=/a", networkCidr: 10.211.0.0/24 }
    - { name: b, type: libvirt, endpoint: "lxc:///?roots=/b", networkCidr: 10.212.0.0/24 }
    - { name: c, type: libvirt, endpoint: "lxc:///?roots=/c", networkCidr: 10.213.0.0/24 }
    - { name: names, type: builtin, endpoint: /zones }
  nodePools:
    - { name: cp-a, provider: a, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [control-plane] }
    - { name: cp-b, provider: b, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [control-plane] }
    - { name: cp-c, provider: c, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [control-plane] }
    - { name: w-a, provider: a, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [worker] }
    - { name: w-b, provider: b, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [worker] }
    @SECOND_ZONE@- { name: w-east-b, provider: b, region: lab, zone: east, machineType: 2x4GiB, image: /node, count: 1, roles: [worker] }
    - { name: w-c, provider: c, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [worker] }
    - { name: lb-a, provider: a, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [load-balancer] }
    - { name: lb-b, provider: b, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [load-balancer] }
    - { name: lb-c, provider: c, region: lab, machineType: 2x4GiB, image: /node, count: 1, roles: [load-balancer] }
  loadBalancers:
    - name: edge
      pools: [lb-a, lb-b, lb-c]
      listeners:
        - { name: api, kind: api, port: 6443 }
        - { name: web, kind: ingress, port: 80, targetPort: 30080 }
  # A simulated DNS query takes 20 ms, but the lab's name server is local. So trials for latency use an address.
  @DNS@dns: [{ provider: names, zone: qlab.test, hostname: www, loadBalancer: edge, ttl: 2s, healthCheck: { interval: 1s, threshold: 2, timeout: 1s } }]
  workloads:
    - name: web
      replicas: 3
      spread: { across: provider }
      traffic: { rate: 10/s, through: edge/web, response: 20k }
      needs: [back]
    - name: back
      replicas: 3
      spread: { across: provider }
      callSize: { request: 100, response: 20k }
