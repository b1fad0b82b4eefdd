# What ci/lab/lanes/migration changes in the design of `quorate init --from`, so that two clusters fit on a small host.
# The worker nodes and the load balancers stay.
extends: generated.yaml
spec:
  kubernetes:
    networkPolicy: null
    metricsServer: null
    localStorage: {}
    # On a busy host, a component that loses its Lease would restart.
    controllerManager: { extraArgs: { leader-elect: "false" } }
    scheduler: { extraArgs: { leader-elect: "false" } }
  nodePools:
    - { name: control-hetzner, $patch: delete }
    - { name: control-aws, $patch: delete }
    # The simulated AWS API has only a few instance types. This one has the size of the cheapest.
    - { name: workers-aws, machineType: c6i.large }
  # Longhorn does not run in containers.
  storage: null
  failover: null
  resilience: null
  workloadsFrom: null
  loadBalancers:
    - name: edge
      healthCheck: { interval: 2s, timeout: 3s, connectTimeout: 2s }
  firewall: { ports: [30432] }
  migration: { interval: 4s, drainTimeout: 3s, commandTimeout: 10s }
