# A shop on 32 machines at three providers, with failover agents and two replicated databases.
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  kubernetes: { version: 1.36.8, cni: { name: bridge }, localStorage: {} }
  mesh: { cidr: 10.88.0.0/24 }
  failover: { pods: true, volumes: true }
  providers:
    - { name: htz, type: hetzner, credentials: { env: HCLOUD_TOKEN } }
    - { name: aws, type: aws }
    - { name: own, type: static }
    - { name: cf, type: cloudflare, credentials: { env: CLOUDFLARE_API_TOKEN } }
  nodePools:
    - { name: cp-htz, provider: htz, region: fsn1, machineType: cx43, image: debian-12, count: 1, roles: [control-plane] }
    - { name: cp-aws, provider: aws, region: eu-central-1, machineType: c6i.2xlarge, image: ami-0123456789abcdef0, count: 1, roles: [control-plane] }
    - { name: workers-htz, provider: htz, region: fsn1, machineType: cx43, image: debian-12, count: 12, roles: [worker] }
    - { name: workers-aws, provider: aws, region: eu-central-1, machineType: c6i.2xlarge, image: ami-0123456789abcdef0, count: 8, systemDisk: 160Gi, roles: [worker] }
    - { name: lb-htz, provider: htz, region: fsn1, machineType: cx23, image: debian-12, count: 1, roles: [load-balancer] }
    - { name: lb-aws, provider: aws, region: eu-central-1, machineType: c6i.large, image: ami-0123456789abcdef0, count: 1, roles: [load-balancer] }
    - name: cp-own
      provider: own
      roles: [control-plane, worker]
      capacity: { cpu: 16, memory: 64Gi }
      hosts: [{ address: 203.0.113.1 }]
    - name: workers-own
      provider: own
      roles: [worker]
      capacity: { cpu: 16, memory: 64Gi }
      hosts:
        - address: 203.0.113.2
        - address: 203.0.113.3
        - address: 203.0.113.4
        - address: 203.0.113.5
        - address: 203.0.113.6
        - address: 203.0.113.7
        - address: 203.0.113.8
  loadBalancers:
    - name: edge
      pools: [lb-htz, lb-aws]
      listeners:
        - { name: api, kind: api, port: 6443 }
        - { name: https, kind: ingress, port: 443, targetPort: 30443 }
  dns:
    - { provider: cf, zone: example.com, hostname: shop, loadBalancer: edge, ttl: 60s, healthCheck: { interval: 10s, threshold: 3 } }
  workloads:
    - name: web
      replicas: 18
      requests: { cpu: 1, memory: 2Gi }
      spread: { across: provider, whenUnsatisfiable: ScheduleAnyway }
      traffic: { rate: 500/s, through: edge/https }
      needs: [backend]
    - name: backend
      replicas: 24
      requests: { cpu: 2, memory: 4Gi }
      spread: { across: provider, whenUnsatisfiable: ScheduleAnyway }
      needs: [cache, db]
    - name: db
      replicas: 3
      requests: { cpu: 4, memory: 8Gi }
      spread: { across: provider }
      data: { size: 100Gi, writes: 100/s, replication: { lag: 0s, failover: 30s } }
    - name: cache
      replicas: 3
      requests: { cpu: 1, memory: 4Gi }
      spread: { across: provider }
      data: { size: 8Gi, writes: 200/s, replication: { lag: 100ms, failover: 30s } }
  resilience: { survive: provider, rto: 3m, availability: 99.9% }
