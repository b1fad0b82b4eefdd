# The etcd leader can send packets but receives none (Cloudflare, 2020-11-02: a switch that failed in part).
#
# Nothing commits, because no response arrives. Its heartbeats stop soon: a TCP connection without
# acknowledgements repeats its oldest segment after 0.2 s and sends nothing new. So its followers elect
# another leader. CheckQuorum makes the old one step down within two election timeouts, and PreVote keeps
# it from starting elections that it cannot win.
apiVersion: quorate.dev/v1
kind: Scenario
name: one-way-partition
title: An etcd leader that can send but not receive is replaced within seconds
manifest: manifests/three-clouds.yaml
seeds: 100

clients:
  - name: kubectl
    through: api/api
    rate: 5/s
    asks: write
    connectTimeout: 3s

phases:
  - name: deaf leader
    for: 10m
    faults:
      - { do: net.partition, between: [{ role: control-plane, pick: leader }, { role: control-plane }], symmetric: false, at: 1m, for: 5m }
  - name: healed
    for: 5m

expect:
  - { measure: leaderless, in: deaf leader, atMost: 10s }
  - { measure: elections, in: deaf leader, atLeast: 1 }
  - { measure: elections, in: deaf leader, atMost: 3 } # one election, not a storm
  - { measure: availability, of: kubectl, in: deaf leader, atLeast: 60% }
  - { measure: lost-writes, atMost: 0 }
