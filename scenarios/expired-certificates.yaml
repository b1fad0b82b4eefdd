# A cluster's certificates expire, because they were not renewed for a year.
#
# An API server refuses a kubelet at its next request: the node is NotReady after a minute, and its
# pods move five minutes later. The etcd members notice nothing, because their connections stay open. A
# member that restarts cannot connect to the others, and after the restart of a second one the quorum is
# lost. Renewed certificates restore it.
apiVersion: quorate.dev/v1
kind: Scenario
name: expired-certificates
title: With expired certificates, etcd loses its quorum when the second member restarts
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
  - name: kubelets at Hetzner
    for: 20m
    faults:
      - { do: certificate.expire, process: kubelet, where: { pool: workers-htz }, at: 1m, for: 12m }
  - name: etcd
    for: 10m
    faults:
      - { do: certificate.expire, process: etcd, where: { role: control-plane } }
  - name: etcd restarts
    for: 20m
    unavailableByDesign: true
    faults:
      - { do: certificate.expire, process: etcd, where: { role: control-plane } }
      - { do: process.kill, process: etcd, where: { name: control-aws/1 }, at: 1m }
      - { do: process.kill, process: etcd, where: { name: control-gcp/1 }, at: 3m }
  - name: renewed
    for: 10m

expect:
  - { measure: pods-missing, of: web, in: kubelets at Hetzner, atLeast: 4m }
  - { measure: pods-missing, of: web, in: kubelets at Hetzner, atMost: 8m }
  - { measure: leaderless, in: etcd, atMost: 0s }
  - { measure: availability, of: kubectl, in: etcd, atLeast: 99.5% }
  - { measure: availability, of: kubectl, in: renewed, atLeast: 95% }
  - { measure: lost-writes, atMost: 0 }
