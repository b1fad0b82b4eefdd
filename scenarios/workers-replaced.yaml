# All Ceph worker nodes are replaced, and their data moves first.
#
# New workers join. Then one old worker after the other is emptied, drained and deleted, while clients use the data.
apiVersion: quorate.dev/v1
kind: Scenario
name: workers-replaced
title: All Ceph worker nodes get a newer image, and no volume is lost
manifest: manifests/ceph-zones.yaml
seeds: 20

clients:
  - { name: shoppers, through: web/https, rate: 2/s, connectTimeout: 3s }

phases:
  - name: replacement
    for: 1h
    until: converged
    changes:
      - { at: 10s, replace: [workers] }

expect:
  - { measure: lost-volumes, atMost: 0 }
  - { measure: availability, of: shoppers, atLeast: 99% }
  - { measure: replaced, atLeast: 3 }
  - { measure: replaced, atMost: 3 }
