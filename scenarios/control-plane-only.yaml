# A provider's API is down for eight hours while its machines run well (AWS, 2025-10-20).
#
# A provider whose API does not respond has not lost its machines. So no healthy machine is replaced, clients notice
# nothing, and the orchestrator reports which resources are blocked and why.
apiVersion: quorate.dev/v1
kind: Scenario
name: control-plane-only
title: An outage of a provider's API replaces no machine, and clients do not notice it
manifest: manifests/three-clouds.yaml
seeds: 50

clients:
  - name: shoppers
    through: web/https
    rate: 40/s
    systems: { linux: 40%, windows: 30%, ios: 20%, android: 10% }
    connectTimeout: 3s
  - name: kubectl
    through: api/api
    rate: 5/s
    asks: write
    connectTimeout: 3s

phases:
  - name: API of AWS is down
    for: 8h
    faults:
      - { do: provider.outage, where: { provider: aws }, planes: [control], at: 5m }
  - name: API of AWS is back
    for: 15m

expect:
  - { measure: replaced, atMost: 0 }
  - { measure: availability, of: shoppers, atLeast: 99.99% }
  - { measure: availability, of: kubectl, atLeast: 99.99% }
  - { measure: leaderless, atMost: 0s }
  - { measure: failed-calls, of: aws, atLeast: 10 } # the orchestrator kept retrying
