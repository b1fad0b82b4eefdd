# The shop needs more than its own rack has, so a node pool at AWS scales up and down again.
#
# Forty pods of half a core do not fit, so the pool grows until no pod is pending. When the load is over, idle
# nodes are drained and deleted one by one, down to the pool's minimum.
apiVersion: quorate.dev/v1
kind: Scenario
name: burst
title: A cloud node pool scales up for a load peak and down again without an interruption
manifest: manifests/three-clouds.yaml
seeds: 50

clients:
  - name: shoppers
    through: web/https
    rate: 40/s
    systems: { linux: 40%, windows: 30%, ios: 20%, android: 10% }
    connectTimeout: 3s

phases:
  - name: rush
    for: 60m
    changes:
      - { at: 5m, scale: { workload: web, replicas: 90 } }
  - name: quiet
    for: 3h
    changes:
      - { at: 5m, scale: { workload: web, replicas: 6 } }

expect:
  - { measure: machines, of: workers-aws, in: rush, atLeast: 2 }
  - { measure: machines, of: workers-aws, in: quiet, atMost: 1 }
  - { measure: pods-missing, of: web, in: rush, atMost: 30m }
  - { measure: availability, of: shoppers, atLeast: 99.9% }
  - { measure: leaderless, atMost: 0s }
