# A cluster whose workloads are the Deployments and StatefulSets that its users apply.
#
# The manifest adds only what these do not describe: client traffic, and dependencies between workloads.
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  kubernetes: { version: 1.35.2 }
  providers:
    - { name: aws, type: aws, credentials: { file: ~/.aws/credentials }, networkCidr: 10.20.0.0/16 }
    - { name: cf, type: cloudflare, credentials: { env: CLOUDFLARE_API_TOKEN } }
  nodePools:
    - { name: control, provider: aws, region: eu-central-1, machineType: t3.large, image: ami-0e872aee57663ae2d, count: 3, roles: [control-plane] }
    - { name: workers, provider: aws, region: eu-central-1, machineType: m6i.xlarge, image: ami-0e872aee57663ae2d, count: 3, roles: [worker] }
    - { name: lb, provider: aws, region: eu-central-1, machineType: t3.medium, image: ami-0e872aee57663ae2d, count: 3, roles: [load-balancer] }
  loadBalancers:
    - name: front
      pools: [lb]
      roles:
        - { name: api, kind: api, port: 6443 }
        - { name: https, kind: ingress, port: 443, targetPort: 30443 }
  dns:
    - { provider: cf, zone: example.com, hostname: shop, loadBalancer: front, ttl: 60s, healthCheck: { interval: 10s, threshold: 3, timeout: 2s } }

  workloadsFrom: [k8s]
  workloads:
    - name: web
      traffic: { rate: 20/s, through: front/https }
      needs: [cart-api] # a Service

  resilience: { survive: zone, rto: 3m }
