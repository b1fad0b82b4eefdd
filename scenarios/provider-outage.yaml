# Each provider in turn is lost completely for ten minutes, and comes back.
#
# Each time two of three etcd members remain, two of three load balancers, and the workers at other
# providers. Some requests fail: those to the dead load balancer until DNS withdraws it, those to a dead
# worker until its node is NotReady, and writes during one election if the lost member was the leader.
apiVersion: quorate.dev/v1
kind: Scenario
name: provider-outage
title: Losing any one provider keeps the API writable and the shop open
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
  - name: Hetzner is lost
    for: 25m
    faults:
      - { do: provider.outage, where: { provider: htz }, at: 1m, for: 10m }
  - name: AWS is lost
    for: 25m
    faults:
      - { do: provider.outage, where: { provider: aws }, at: 1m, for: 10m }
  - name: Google is lost
    for: 25m
    faults:
      - { do: provider.outage, where: { provider: gcp }, at: 1m, for: 10m }

expect:
  - { measure: leaderless, atMost: 5s }
  - { measure: availability, of: shoppers, atLeast: 98% }
  - { measure: availability, of: kubectl, atLeast: 99.5% }
  - { measure: lost-writes, atMost: 0 }
  - { measure: replaced, atMost: 0 } # the outage ends, so no machine is replaced
  - { measure: converged, atMost: 2m }
