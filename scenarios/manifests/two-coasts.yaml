# A shop with a database on both coasts of the United States.
#
# The database does not wait for its replica 60 ms away, so the replica lacks what the primary wrote in
# the last half second. An etcd member in a third location breaks the tie in a network partition.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: coasts
spec:
  kubernetes:
    version: 1.35.2
    cni: { name: flannel, mtu: auto }

  providers:
    - name: east
      type: aws
      credentials: { file: ~/.aws/credentials }
      networkCidr: 10.10.0.0/16
    - name: west
      type: gcp
      credentials: { file: ~/.config/gcloud/quorate.json }
      networkCidr: 10.20.0.0/16
    - name: hub
      type: hetzner
      credentials: { env: HCLOUD_TOKEN }
      networkCidr: 10.30.0.0/16
    - name: cf
      type: cloudflare
      credentials: { env: CLOUDFLARE_API_TOKEN }

  nodePools:
    - name: control-east
      provider: east
      region: us-east-1
      machineType: t3.large
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 1
      roles: [control-plane]
    - name: control-west
      provider: west
      region: us-west1
      machineType: e2-standard-2
      image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
      count: 1
      roles: [control-plane]
    - name: control-hub
      provider: hub
      region: ash
      machineType: cpx31
      image: ubuntu-24.04
      count: 1
      roles: [control-plane]
    - name: workers-east
      provider: east
      region: us-east-1
      machineType: m6i.xlarge
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 2
      roles: [worker]
      disks: [{ size: 8T }]
    - name: workers-west
      provider: west
      region: us-west1
      machineType: e2-standard-4
      image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
      count: 2
      roles: [worker]
      disks: [{ size: 8T }]
    - name: lb-west
      provider: west
      region: us-west1
      machineType: e2-medium
      image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
      count: 1
      roles: [load-balancer]
    - name: lb-hub
      provider: hub
      region: ash
      machineType: cpx21
      image: ubuntu-24.04
      count: 1
      roles: [load-balancer]

  loadBalancers:
    - name: api
      pools: [lb-west, lb-hub]
      roles:
        - { name: api, kind: api, port: 6443 }
    - name: web
      pools: [lb-west, lb-hub]
      roles:
        - { name: https, kind: ingress, port: 443, targetPort: 30443 }

  dns:
    - provider: cf
      zone: example.com
      hostname: api.coasts
      loadBalancer: api
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }
    - provider: cf
      zone: example.com
      hostname: coasts
      loadBalancer: web
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }

  storage: { engine: longhorn, replicas: 2, spread: node }

  workloads:
    - name: web
      replicas: 4
      requests: { cpu: 500m, memory: 512Mi }
      spread: { across: provider }
      traffic: { rate: 20/s, through: web/https }
      needs: [mysql]
    - name: mysql
      replicas: 2
      requests: { cpu: 2, memory: 8Gi }
      prefer: { provider: east }
      spread: { across: provider }
      data:
        size: 4T
        writes: 2000/s
        replication: { lag: 500ms, failover: 20s }
