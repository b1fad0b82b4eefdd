# Two of three control plane nodes are destroyed with their disks, so etcd loses its quorum.
#
# The orchestrator cannot repair that: it creates the machines again, but they cannot join. An administrator
# restores the newest snapshot on the remaining control plane node. All writes since that snapshot are
# lost, so `etcd.snapshots.every` in the manifest decides how much data you can lose.
apiVersion: quorate.dev/v1
kind: Scenario
name: etcd-restore
title: A lost quorum is restored from a snapshot, and the writes since then are lost
manifest: manifests/three-clouds.yaml
seeds: 50

clients:
  - name: kubectl
    through: api/api
    rate: 5/s
    asks: write
    connectTimeout: 3s

phases:
  - name: before
    for: 10m
  - name: two control planes are destroyed
    for: 10m
    unavailableByDesign: true
    faults:
      - { do: node.destroy, where: { pool: control-htz } }
      - { do: node.destroy, where: { pool: control-aws } }
  - name: restored
    for: 20m
    changes:
      - { restore: snapshot }
  - name: after
    for: 10m

expect:
  # All writes: the first client starts a minute and a half before the first phase.
  - { measure: lost-writes, atLeast: 3000, atMost: 4000 }
  - { measure: leaderless, in: restored, atMost: 3m }
  - { measure: converged, in: restored, atMost: 15m }
  - { measure: voters, of: htz, atLeast: 1 }
  - { measure: voters, of: aws, atLeast: 1 }
  - { measure: availability, of: kubectl, in: after, atLeast: 99% }
