# Kubernetes is upgraded from 1.35 to 1.36 across three clouds while clients send requests.
#
# Control plane nodes are upgraded one by one: pods move away, the member hands over leadership, and member and API
# server restart. The next one waits until all members are healthy again. Then the workers follow, each
# drained first. The orchestrator crashes during the upgrade, and continues.
apiVersion: quorate.dev/v1
kind: Scenario
name: upgrade
title: Kubernetes is upgraded to the next minor version without downtime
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
  - name: upgrade
    for: 2m
    changes:
      - { at: 1m, apply: manifests/upgrade-to.yaml }
    faults:
      - { do: orchestrator.crash, at: 1m30s }
  - name: the rest of it
    for: 30m

expect:
  - { measure: availability, of: shoppers, atLeast: 99.99% }
  - { measure: availability, of: kubectl, atLeast: 99.9% }
  - { measure: leaderless, atMost: 3s }
  - { measure: converged, in: the rest of it, atMost: 10m }
  - { measure: lost-writes, atMost: 0 }
