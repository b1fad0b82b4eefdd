# Two workloads whose pods have a limit: each has twenty pods that serve three requests a second.
#
# Fourteen of them prefer Hetzner and six are at AWS. With forty requests a second fourteen are needed, so
# the loss of Hetzner leaves too few.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: busy
spec:
  kubernetes:
    version: 1.35.2
    cni: { name: flannel, mtu: auto }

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
      count: 2
      roles: [worker]
    - name: workers-aws
      provider: aws
      region: eu-central-1
      machineType: m6i.xlarge
      image: resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
      count: 2
      roles: [worker]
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

  loadBalancers:
    - name: api
      pools: [lb-aws, lb-gcp]
      roles:
        - { name: api, kind: api, port: 6443 }
    - name: web
      pools: [lb-aws, lb-gcp]
      roles:
        - { name: shop, kind: ingress, port: 443, targetPort: 30443 }
        - { name: blog, kind: ingress, port: 8443, targetPort: 30444 }

  dns:
    - provider: cf
      zone: example.com
      hostname: api.busy
      loadBalancer: api
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }
    - provider: cf
      zone: example.com
      hostname: busy
      loadBalancer: web
      ttl: 60s
      healthCheck: { interval: 10s, threshold: 3, timeout: 2s }

  workloads:
    - name: shop
      replicas: 20
      requests: { cpu: 250m, memory: 256Mi }
      prefer: { provider: htz }
      spread: { across: provider, maxSkew: 8 }
      traffic: { rate: 40/s, through: web/shop, perPod: 3/s }
    - name: blog
      replicas: 20
      requests: { cpu: 250m, memory: 256Mi }
      prefer: { provider: htz }
      spread: { across: provider, maxSkew: 8 }
      traffic: { rate: 40/s, through: web/blog, perPod: 3/s }
