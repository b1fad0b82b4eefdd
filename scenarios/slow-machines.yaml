# The leader's disk becomes slow and then almost stops; later all control plane nodes are starved of CPU
# (Roblox, 2021-10-28: leaders of a raft cluster that were slow to write).
#
# A synced write that takes twenty times as long delays every write to the API, and nothing else. If it
# takes two thousand times as long, the leader sends no heartbeat for seconds, so the others elect another.
# The machine continues as a follower, and load balancers prefer the API servers beside faster members.
apiVersion: quorate.dev/v1
kind: Scenario
name: slow-machines
title: A slow disk delays writes, and a disk that almost stops causes one election
manifest: manifests/three-clouds.yaml
seeds: 50

orchestrator: { heals: false }

clients:
  - name: kubectl
    through: api/api
    rate: 5/s
    asks: write
    connectTimeout: 3s

phases:
  - name: slow disk
    for: 10m
    faults:
      - { do: disk.slow, where: { role: control-plane, pick: leader }, factor: 20, at: 1m, for: 8m }
  - name: disk that hardly answers
    for: 10m
    faults:
      - { do: disk.slow, where: { role: control-plane, pick: leader }, factor: 2000, at: 1m, for: 8m }
  - name: slow processors
    for: 10m
    faults:
      - { do: cpu.slow, where: { role: control-plane }, factor: 20, at: 1m, for: 8m }

expect:
  - { measure: elections, in: slow disk, atMost: 1 }
  - { measure: availability, of: kubectl, in: slow disk, atLeast: 99% }
  - { measure: elections, in: disk that hardly answers, atLeast: 1 }
  - { measure: elections, in: disk that hardly answers, atMost: 3 }
  - { measure: leaderless, atMost: 10s }
  - { measure: availability, of: kubectl, in: disk that hardly answers, atLeast: 90% }
  - { measure: availability, of: kubectl, in: slow processors, atLeast: 99% }
  - { measure: lost-writes, atMost: 0 }
