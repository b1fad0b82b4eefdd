# All Ceph worker nodes are off, and keep their disks.
#
# First somebody stops them at the provider, and Quorate starts them. Then they have no power for 20 minutes, which the
# provider does not show. That is longer than the repair timeout, but they have the only replicas of the data.
apiVersion: quorate.dev/v1
kind: Scenario
name: workers-off
title: Worker nodes that are stopped or without power are not replaced
manifest: manifests/ceph-zones.yaml
seeds: 20

clients:
  - { name: shoppers, through: web/https, rate: 2/s, connectTimeout: 3s }

phases:
  - name: stopped
    for: 10m
    until: available
    faults:
      - { do: node.stop, where: { pool: workers }, at: 10s }
  - name: power cut
    for: 20m
    faults:
      - { do: node.kill, where: { pool: workers }, at: 10s }
  - name: back
    for: 10m
    until: converged

expect:
  - { measure: recovery, of: shoppers, in: stopped, atMost: 5m }
  - { measure: lost-volumes, atMost: 0 }
  - { measure: replaced, atMost: 0 }
