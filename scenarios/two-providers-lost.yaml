# Two of three providers are lost together: one etcd member of three remains, and that is not a quorum.
#
# No write succeeds during the outage, as expected for this design. The scenario tests the recovery: when
# the providers return, etcd has a leader within seconds, and no write is lost.
apiVersion: quorate.dev/v1
kind: Scenario
name: two-providers-lost
title: Without two of its three providers the API is down, and it recovers when they return
manifest: manifests/three-clouds.yaml
seeds: 100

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
  - name: before
    for: 2m
  - name: Hetzner and AWS are lost
    for: 10m
    unavailableByDesign: true
    faults:
      - { do: provider.outage, where: { provider: htz } }
      - { do: provider.outage, where: { provider: aws } }
  - name: after
    for: 20m

expect:
  - { measure: leaderless, in: after, atMost: 30s }
  - { measure: availability, of: kubectl, in: after, atLeast: 95% }
  - { measure: availability, of: shoppers, in: after, atLeast: 95% }
  - { measure: lost-writes, atMost: 0 }
  - { measure: replaced, atMost: 0 }
