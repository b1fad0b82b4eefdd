# Ten minutes of failures, short enough for a real cluster.
#
# `quorate drill` runs this file on the lab's cluster, and shows the measured times beside the predicted ones.
# Each fault is injected five times, so that there is a median. The cluster recovers between two faults that
# affect each other.
# Clients have the timeouts of those in the lab: half a second for an address, a second and a half for
# a request. They ask the name servers directly, without a resolver.
apiVersion: quorate.dev/v1
kind: Scenario
name: lab-losses
title: The loss of a leader, provider, load balancer, name server or process fails requests for seconds only
manifest: manifests/three-switches.yaml
seeds: 20

orchestrator: { heals: false }

roundTrips: # three bridges of one host, through the mesh
  - { between: [a, b], rtt: 1ms }
  - { between: [b, c], rtt: 1ms }
  - { between: [a, c], rtt: 1ms }

clients:
  - name: writers
    through: edge/api
    rate: 5/s
    asks: write
    connectTimeout: 500ms
    timeout: 1500ms
    rtt: 1ms
    caches: false

phases:
  - name: the leader's machine dies
    for: 170s
    faults:
      - { do: node.kill, where: { role: control-plane, pick: leader }, at: 2s, for: 8s, every: 34s }
  - name: a provider is gone
    for: 70s
    faults:
      - { do: provider.outage, where: { provider: b }, at: 2s, for: 8s, every: 14s }
  - name: the leader sends and does not hear
    for: 80s
    faults:
      - { do: net.partition, between: [{ role: control-plane, pick: leader }, { role: control-plane }], symmetric: false, at: 2s, for: 8s, every: 16s }
  # Clients do not notice kubelets that hang, and recover from a killed etcd in seconds. So these faults
  # need no phases of their own.
  - name: names are silent, a balancer's process dies, and every kubelet hangs
    for: 70s
    faults:
      - { do: process.pause, process: name-server, where: { provider: names }, at: 2s, for: 5s, every: 14s }
      - { do: process.kill, process: haproxy, where: { name: lb-b/1 }, at: 9s, every: 14s }
      - { do: process.pause, process: kubelet, where: { pick: all }, at: 1s, for: 56s }
  - name: the leader's etcd dies, and later a balancer's machine
    for: 180s # a kubelet waits half a minute before it starts a member again that dies a second time
    faults:
      - { do: process.kill, process: etcd, where: { pick: leader }, at: 2s, every: 36s }
      - { do: node.kill, where: { name: lb-a/1 }, at: 16s, for: 6s, every: 36s }

expect:
  - { measure: leaderless, atMost: 10s }
  - { measure: lost-writes, atMost: 0 }
  - { measure: availability, of: writers, atLeast: 75% }
