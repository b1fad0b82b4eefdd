# A control plane node moves from Google to Azure while clients send requests.
#
# The new member joins as a learner and is promoted, and its API server starts. Then the load balancers stop
# using the old one. It hands over leadership if it is the leader, and leaves etcd. Its machine is deleted
# last. At least two of three voters work at every step.
apiVersion: quorate.dev/v1
kind: Scenario
name: migrate-control-plane
title: A control plane node moves to another provider, and writes fail only during elections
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
  - name: migration
    for: 40m
    changes:
      - { at: 1m, apply: manifests/migrate-to.yaml }

expect:
  - { measure: failed-outside-elections, of: kubectl, atMost: 0 }
  - { measure: availability, of: shoppers, atLeast: 99.99% }
  - { measure: leaderless, atMost: 3s }
  - { measure: voters, of: az, atLeast: 1 }
  - { measure: voters, of: gcp, atMost: 0 }
  - { measure: machines, of: control-gcp, atMost: 0 }
  - { measure: converged, in: migration, atMost: 40m }
  - { measure: lost-writes, atMost: 0 }
