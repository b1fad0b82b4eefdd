# three-clouds.yaml after a control plane node has moved from gcp to azure.
#
# The pool control-az replaces control-gcp (both are in Frankfurt). Everything else is the same,
# including the load balancers in gcp. The new member joins before the old one leaves.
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
    - name: az
      type: azure
      credentials: { file: ~/.azure/quorate.json }
      networkCidr: 10.40.0.0/16
    - name: cf # DNS only; it fails independently of the machines
      type: cloudflare
      credentials: { env: CLOUDFLARE_API_TOKEN }
    - name: rack # existing bare-metal hosts
      type: static
      credentials: { file: ~/.ssh/id_ed25519 }

  nodePools:
    # Control plane: one member per cloud. Never two in one place.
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
    - name: control-az # was control-gcp
      provider: az
      region: germanywestcentral
      machineType: Standard_D2s_v5
      image: Canonical:ubuntu-24_04-lts:server:latest
      count: 1
      roles: [control-plane]

    # Workers: the rack carries the base load, htz shares it, aws takes the bursts.
    - name: rack
      provider: rack
      hosts:
        - { address: 203.0.113.11, sshUser: ops }
        - { address: 203.0.113.12, sshUser: ops }
      roles: [worker]
      capacity: { cpu: 16, memory: 64Gi } # the catalog does not know existing hosts
      labels: { tier: base }
    - name: workers-htz
      provider: htz
      region: fsn1
      machineType: cx43
      image: ubuntu-24.04
      count: 2
      roles: [worker]
      disks: [{ size: 200Gi }]
    - name: workers-aws
      provider: aws
      region: eu-central-1
      machineType: m6i.xlarge
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      autoscale: { min: 1, max: 6 }
      roles: [worker]
      labels: { tier: burst }
      disks: [{ size: 200Gi }]

    # Load balancers: one in each cloud, small, because they only forward.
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

  # Round robin over three addresses; a failed one is removed from the DNS record after 30 s, and from
  # the last resolver's cache 60 s later.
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
      alternativeNames: [www]
      loadBalancer: web
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }

  # Three replicas in three locations: htz, aws and the rack.
  storage: { engine: longhorn, replicas: 3, spread: provider }

  workloads:
    - name: web
      replicas: 6
      requests: { cpu: 500m, memory: 512Mi }
      traffic: { rate: 40/s, through: web/https }
    - name: orders
      replicas: 2
      requests: { cpu: 1, memory: 2Gi }
      data: { size: 100Gi }
      prefer: { provider: htz }

  resilience:
    survive: provider
    rto: 15m # clients are served again after 90 s, but pods with volumes take 12 minutes to move
    rpo: 0s
    availability: 99.9%
