# The pod network fails while every node stays Ready (Reddit, 2023-03-14: an upgrade removed the
# routes between pods).
#
# Kubernetes sees no missing pod: kubelets probe their own pods and reach the API. But kube-proxy
# sends each new connection to any of the pods, also to those that it cannot reach. Load balancers try up to
# four times. When the fault hits all workers, a NodePort only reaches the pods on its own node.
apiVersion: quorate.dev/v1
kind: Scenario
name: pods-cut-off
title: Without the pod network, clients are not served, although every node is Ready
manifest: manifests/three-clouds.yaml
seeds: 50

orchestrator: { heals: false }

clients:
  - name: shoppers
    through: web/https
    rate: 40/s
    connectTimeout: 3s

phases:
  - name: pods at Hetzner are cut off
    for: 10m
    faults:
      - { do: pods.partition, where: { pool: workers-htz } }
  - name: all pods are cut off
    for: 10m
    faults:
      - { do: pods.partition, where: { role: worker } }
  - name: healed
    for: 10m

expect:
  - { measure: availability, of: shoppers, in: pods at Hetzner are cut off, atLeast: 80% }
  - { measure: availability, of: shoppers, in: all pods are cut off, atMost: 60% }
  - { measure: availability, of: shoppers, in: healed, atLeast: 99% }
  - { measure: pods-missing, of: web, atMost: 0s } # as far as Kubernetes knows
