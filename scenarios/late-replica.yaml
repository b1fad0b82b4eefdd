# The coast with the database's primary is partitioned from the rest for 43 seconds, as at GitHub in October 2018.
#
# After 20 seconds the replica on the other coast takes over, without the writes of the last half second.
# The old primary has these writes and lacks all later ones, so it has to copy its four terabytes again, over
# a path that carries one TCP window every 60 ms. Users notice it for a minute, and the repair takes a day.
apiVersion: quorate.dev/v1
kind: Scenario
name: late-replica
title: Seconds without a connection cost a database its last writes and a day of repair
manifest: manifests/two-coasts.yaml
seeds: 50

clients:
  - { name: users, through: web/https, rate: 20/s, connectTimeout: 1s, timeout: 5s }

orchestrator: { heals: false }

phases:
  - name: the east is cut off
    for: 10m
    faults:
      - { do: net.partition, where: { provider: east }, at: 1m, for: 43s }

expect:
  - { measure: lost-writes, of: mysql, atLeast: 1 }
  - { measure: lost-writes, of: mysql, atMost: 1000 }
  - { measure: repair, of: mysql, atLeast: 12h }
  - { measure: repair, of: mysql, atMost: 36h }
  - { measure: availability, of: users, atLeast: 90% }
  - { measure: recovery, of: users, atMost: 90s }
  - { measure: lost-writes, atMost: 0 } # writes to etcd
