# Ten years of a cluster under `quorate run`.
#
# - Kubernetes gets every minor release. The third year has no upgrade, and then four follow within a month. Releases
#   that do not exist yet behave like the newest one that Quorate knows.
# - Every four weeks all machines need a reboot for security updates, and get it on Saturday night.
# - Each year one cloud is down for two hours, and four machines are lost with their disks.
# - After a change of prices, the machines at one cloud are replaced by cheaper types.
# - Two volumes have a replica on each worker node. They are rebuilt after each loss, and move before each replacement.
# - The orchestrator crashes during upgrades and reboots, and another one takes over its state.
# - Certificates expire after a year and their CAs after ten, so both are rotated in time.
#
# Quiet time is skipped, and does not count for availability.
apiVersion: quorate.dev/v1
kind: Scenario
name: ten-years
title: A cluster runs for ten years, and Quorate causes no outage
manifest: manifests/maintained.yaml
seeds: 2

# With a state in a bucket, the next orchestrator works at most 30 s after a crash. It has only the journal.
orchestrator: { restart: 30s }

clients:
  - name: shoppers
    through: web/https
    rate: 1/s
    connectTimeout: 3s
  - name: kubectl
    through: api/api
    rate: 1/s
    asks: write
    connectTimeout: 3s

phases:
  - name: ten years
    for: 3650d
    skipQuietTime: true
    changes:
      - { at: 15d, upgrade: 1.36.0 }
      - { at: 135d, upgrade: 1.37.0 }
      - { at: 200d, apply: manifests/maintained-to.yaml }
      - { at: 255d, upgrade: 1.38.0 }
      - { at: 375d, upgrade: 1.39.0 }
      - { at: 495d, upgrade: 1.40.0 }
      - { at: 615d, upgrade: 1.41.0 }
      - { at: 1095d, upgrade: 1.42.0 }
      - { at: 1102d, upgrade: 1.43.0 }
      - { at: 1109d, upgrade: 1.44.0 }
      - { at: 1116d, upgrade: 1.45.0 }
      - { at: 1215d, upgrade: 1.46.0 }
      - { at: 1335d, upgrade: 1.47.0 }
      - { at: 1455d, upgrade: 1.48.0 }
      - { at: 1575d, upgrade: 1.49.0 }
      - { at: 1695d, upgrade: 1.50.0 }
      - { at: 1815d, upgrade: 1.51.0 }
      - { at: 1935d, upgrade: 1.52.0 }
      - { at: 2055d, upgrade: 1.53.0 }
      - { at: 2175d, upgrade: 1.54.0 }
      - { at: 2295d, upgrade: 1.55.0 }
      - { at: 2415d, upgrade: 1.56.0 }
      - { at: 2535d, upgrade: 1.57.0 }
      - { at: 2655d, upgrade: 1.58.0 }
      - { at: 2775d, upgrade: 1.59.0 }
      - { at: 2895d, upgrade: 1.60.0 }
      - { at: 3015d, upgrade: 1.61.0 }
      - { at: 3135d, upgrade: 1.62.0 }
      - { at: 3255d, upgrade: 1.63.0 }
      - { at: 3375d, upgrade: 1.64.0 }
      - { at: 3495d, upgrade: 1.65.0 }
    faults:
      # The simulated calendar begins with a Thursday: the window opens two days and two hours later.
      - { do: node.reboot-required, where: { pick: all }, at: 1d, every: 28d }
      - { do: orchestrator.crash, at: 2d2h, every: 84d }
      - { do: orchestrator.crash, at: 15d5m, every: 120d }
      - { do: provider.outage, where: { provider: htz }, at: 60d, every: 1095d, for: 2h }
      - { do: provider.outage, where: { provider: aws }, at: 425d, every: 1095d, for: 2h }
      - { do: provider.outage, where: { provider: gcp }, at: 790d, every: 1095d, for: 2h }
      - { do: node.destroy, where: { role: control-plane, pick: one }, at: 40d, every: 365d }
      - { do: node.destroy, where: { role: worker, pick: one }, at: 101d, every: 182d }
      - { do: node.destroy, where: { role: load-balancer, pick: one }, at: 131d, every: 365d }

expect:
  - { measure: leaderless, atMost: 10s }
  - { measure: availability, of: shoppers, atLeast: 99.5% }
  - { measure: availability, of: kubectl, atLeast: 99.5% }
  - { measure: lost-writes, atMost: 0 }
  - { measure: lost-volumes, atMost: 0 }
  - { measure: crashes, atLeast: 60 }
  # Forty machines are lost, and three get another type. No other machine is replaced.
  - { measure: replaced, atLeast: 43 }
  - { measure: replaced, atMost: 43 }
