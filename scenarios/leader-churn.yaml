# The machine with the etcd leader loses power every minute, and starts again at once.
#
# Each time the other two members elect a new leader within seconds, and the API's load balancers detect the
# dead backend. No machine is replaced, because each returns within the repair timeout (`patience`).
apiVersion: quorate.dev/v1
kind: Scenario
name: leader-churn
title: When etcd loses its leader every minute, elections take seconds and no write is lost
manifest: manifests/three-clouds.yaml
seeds: 100

clients:
  - name: kubectl
    through: api/api
    rate: 5/s
    asks: write
    connectTimeout: 3s

phases:
  - name: churn
    for: 20m
    faults:
      - { do: node.kill, where: { role: control-plane, pick: leader }, at: 1m, every: 1m, for: 1s }
  - name: calm
    for: 5m

expect:
  - { measure: elections, in: churn, atLeast: 12 }
  - { measure: leaderless, atMost: 10s }
  - { measure: availability, of: kubectl, atLeast: 90% }
  - { measure: availability, of: kubectl, in: calm, atLeast: 99.5% }
  - { measure: lost-writes, atMost: 0 }
  - { measure: replaced, atMost: 0 }
