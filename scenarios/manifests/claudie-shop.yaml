# The cluster of three-clouds.yaml as a Claudie InputManifest. It omits what Claudie cannot express:
# DNS health checks and TTLs, storage, workloads, resilience objectives.
apiVersion: claudie.io/v1beta1
kind: InputManifest
metadata:
  name: shop
  namespace: claudie
spec:
  providers:
    - name: htz
      providerType: hetzner
      secretRef: { name: hetzner-secret, namespace: claudie }
    - name: aws
      providerType: aws
      secretRef: { name: aws-secret, namespace: claudie }
    - name: gcp
      providerType: gcp
      secretRef: { name: gcp-secret, namespace: claudie }
    - name: cf
      providerType: cloudflare
      secretRef: { name: cloudflare-secret, namespace: claudie }

  nodePools:
    dynamic:
      - name: control-htz
        providerSpec: { name: htz, region: fsn1, zone: fsn1-dc14 }
        count: 1
        serverType: cx33
        image: ubuntu-24.04
      - name: control-aws
        providerSpec: { name: aws, region: eu-central-1, zone: eu-central-1a }
        count: 1
        serverType: t3.large
        image: ami-0e872aee57663ae2d
      - name: control-gcp
        providerSpec: { name: gcp, region: europe-west3, zone: europe-west3-a }
        count: 1
        serverType: e2-standard-2
        image: ubuntu-os-cloud/ubuntu-2404-noble-amd64-v20250313
      - name: workers-htz
        providerSpec: { name: htz, region: fsn1 }
        count: 2
        serverType: cx43
        image: ubuntu-24.04
        storageDiskSize: 200
      - name: workers-aws
        providerSpec: { name: aws, region: eu-central-1 }
        autoscaler: { min: 1, max: 6 }
        serverType: m6i.xlarge
        image: ami-0e872aee57663ae2d
        storageDiskSize: 200
        labels: { tier: burst }
      - name: lb-htz
        providerSpec: { name: htz, region: fsn1, zone: fsn1-dc14 }
        count: 1
        serverType: cx23
        image: ubuntu-24.04
      - name: lb-aws
        providerSpec: { name: aws, region: eu-central-1, zone: eu-central-1a }
        count: 1
        serverType: t3.medium
        image: ami-0e872aee57663ae2d
      - name: lb-gcp
        providerSpec: { name: gcp, region: europe-west3, zone: europe-west3-a }
        count: 1
        serverType: e2-medium
        image: ubuntu-os-cloud/ubuntu-2404-noble-amd64-v20250313
    static:
      - name: rack
        nodes:
          - endpoint: 203.0.113.11
            username: ops
            secretRef: { name: rack-ssh-key, namespace: claudie }
          - endpoint: 203.0.113.12
            username: ops
            secretRef: { name: rack-ssh-key, namespace: claudie }
        labels: { tier: base }

  kubernetes:
    clusters:
      - name: shop
        version: v1.35.2
        network: 10.88.0.0/24
        pools:
          control: [control-htz, control-aws, control-gcp]
          compute: [workers-htz, workers-aws, rack]

  loadBalancers:
    roles:
      - name: api
        protocol: tcp
        port: 6443
        targetPort: 6443
        targetPools: [control-htz, control-aws, control-gcp]
        settings: { proxyProtocol: false, stickySessions: false }
      - name: https
        protocol: tcp
        port: 443
        targetPort: 30443
        targetPools: [workers-htz, workers-aws, rack]
        settings: { proxyProtocol: false, stickySessions: false }
    clusters:
      - name: api
        roles: [api]
        dns: { dnsZone: example.com, provider: cf, hostname: api.shop }
        targetedK8s: shop
        pools: [lb-htz, lb-aws, lb-gcp]
      - name: web
        roles: [https]
        dns: { dnsZone: example.com, provider: cf, hostname: shop, alternativeNames: [www] }
        targetedK8s: shop
        pools: [lb-htz, lb-aws, lb-gcp]
