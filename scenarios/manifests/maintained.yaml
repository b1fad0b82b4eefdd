# A small shop on three clouds, with a maintenance window for reboots on Saturdays.
#
# Each cloud has one control plane node, one worker node with a replica of each volume, and one load balancer. So any machine can
# be down for a while, and any cloud can be lost.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: shop
spec:
  kubernetes:
    version: 1.35.2
    cni: { name: flannel, mtu: auto }
    podCidr: 10.244.0.0/16
    serviceCidr: 10.96.0.0/12

  maintenance:
    window: { days: [sat], start: "02:00", duration: 4h }

  # The manifest refers to credentials and never contains them.
  providers:
    - name: htz
      type: hetzner
      credentials: { env: HCLOUD_TOKEN }
      networkCidr: 10.10.0.0/16
    - name: aws
      type: aws
      credentials: { file: ~/.aws/credentials }
      networkCidr: 10.20.0.0/16
    - name: gcp
      type: gcp
      credentials: { file: ~/.config/gcloud/quorate.json }
      networkCidr: 10.30.0.0/16
    - name: cf
      type: cloudflare
      credentials: { env: CLOUDFLARE_API_TOKEN }

  nodePools:
    - name: control-htz
      provider: htz
      region: fsn1
      machineType: cx33
      image: ubuntu-24.04
      count: 1
      roles: [control-plane]
    - name: control-aws
      provider: aws
      region: eu-central-1
      machineType: t3.large
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 1
      roles: [control-plane]
    - name: control-gcp
      provider: gcp
      region: europe-west3
      machineType: e2-standard-2
      image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
      count: 1
      roles: [control-plane]

    - name: workers-htz
      provider: htz
      region: fsn1
      machineType: cx43
      image: ubuntu-24.04
      count: 1
      roles: [worker]
    - name: workers-aws
      provider: aws
      region: eu-central-1
      machineType: m6i.xlarge
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 1
      roles: [worker]
    - name: workers-gcp
      provider: gcp
      region: europe-west3
      machineType: e2-standard-4
      image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
      count: 1
      roles: [worker]

    - name: lb-htz
      provider: htz
      region: fsn1
      machineType: cx23
      image: ubuntu-24.04
      count: 1
      roles: [load-balancer]
    - name: lb-aws
      provider: aws
      region: eu-central-1
      machineType: t3.medium
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 1
      roles: [load-balancer]
    - name: lb-gcp
      provider: gcp
      region: europe-west3
      machineType: e2-medium
      image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
      count: 1
      roles: [load-balancer]

  mesh: { cidr: 10.88.0.0/16, port: 51820, mtu: auto, keepalive: 25s }

  loadBalancers:
    - name: api
      pools: [lb-htz, lb-aws, lb-gcp]
      roles:
        - { name: api, kind: api, port: 6443 }
    - name: web
      pools: [lb-htz, lb-aws, lb-gcp]
      roles:
        - { name: https, kind: ingress, port: 443, targetPort: 30443 }

  dns:
    - provider: cf
      zone: example.com
      hostname: api.shop
      loadBalancer: api
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }
    - provider: cf
      zone: example.com
      hostname: shop
      loadBalancer: web
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }

  storage: { engine: longhorn, replicas: 3, spread: provider }

  workloads:
    - name: web
      replicas: 3
      requests: { cpu: 500m, memory: 512Mi }
      traffic: { rate: 1/s, through: web/https }
    - name: orders
      replicas: 2
      requests: { cpu: 500m, memory: 1Gi }
      data: { size: 10Gi, writes: 20/s }

  resilience:
    survive: provider
    rto: 15m
