# A database on Ceph, in three zones of one region.
#
# Each zone has one control plane node, one worker node and one load balancer. Each worker has an empty disk for Ceph, so every
# zone has a replica of all data, and one of the three monitors.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: shop
spec:
  kubernetes:
    version: 1.35.2
    cni: { name: flannel, mtu: auto }

  # The manifest refers to credentials and never contains them.
  providers:
    - name: aws
      type: aws
      credentials: { file: ~/.aws/credentials }
      networkCidr: 10.20.0.0/16
    - name: cf
      type: cloudflare
      credentials: { env: CLOUDFLARE_API_TOKEN }

  # The machines of a pool are spread over the zones of its region.
  nodePools:
    - name: control
      provider: aws
      region: eu-central-1
      machineType: t3.large
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 3
      roles: [control-plane]
    - name: workers
      provider: aws
      region: eu-central-1
      machineType: m6i.xlarge
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 3
      roles: [worker]
      disks: [{ size: 200Gi }]
    - name: lb
      provider: aws
      region: eu-central-1
      machineType: t3.medium
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 3
      roles: [load-balancer]

  loadBalancers:
    - name: web
      pools: [lb]
      roles:
        - { name: api, kind: api, port: 6443 }
        - { name: https, kind: ingress, port: 443, targetPort: 30443 }

  dns:
    - provider: cf
      zone: example.com
      hostname: shop
      loadBalancer: web
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }

  storage: { engine: rook-ceph, replicas: 3, spread: zone }

  workloads:
    - name: orders
      replicas: 2
      requests: { cpu: 1, memory: 2Gi }
      spread: { across: zone }
      data: { size: 20Gi, writes: 100/s }
      traffic: { rate: 5/s, through: web/https }

  resilience:
    survive: zone
    rto: 15m
