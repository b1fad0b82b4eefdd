# One of three load balancers is destroyed, while clients with four operating systems use them.
#
# Clients without a connect timeout of their own wait as long as their system does before they
# try the next address: iOS 11 s, Windows 21 s, Android a minute, Linux more than two. DNS withdraws the
# dead address after three failed checks; resolvers forget it one TTL later, and a few keep it
# longer. The orchestrator replaces the machine as soon as its provider says that it is gone.
apiVersion: quorate.dev/v1
kind: Scenario
name: ingress-loss
title: A failed load balancer delays clients until its address leaves DNS and the caches
manifest: manifests/three-clouds.yaml
seeds: 50

clients:
  - { name: linux, through: web/https, rate: 10/s, systems: { linux: 100% }, timeout: 30s }
  - { name: windows, through: web/https, rate: 10/s, systems: { windows: 100% }, timeout: 30s }
  - { name: ios, through: web/https, rate: 10/s, systems: { ios: 100% }, timeout: 30s }
  - { name: android, through: web/https, rate: 10/s, systems: { android: 100% }, timeout: 30s }
  - { name: browser, through: web/https, rate: 10/s, happyEyeballs: true, timeout: 30s }
  - { name: app, through: web/https, rate: 10/s, connectTimeout: 3s, timeout: 10s }

phases:
  - name: entry point lost
    for: 30m
    faults:
      - { do: node.destroy, where: { pool: lb-gcp }, at: 1m }

expect:
  - { measure: availability, of: linux, atLeast: 97% }
  - { measure: availability, of: android, atLeast: 97% }
  - { measure: availability, of: browser, atLeast: 97% } # its IPv4 and IPv6 addresses fail together
  - { measure: availability, of: windows, atLeast: 99% }
  - { measure: availability, of: ios, atLeast: 99% }
  - { measure: availability, of: app, atLeast: 99.9% }
  - { measure: replaced, atMost: 1 }
  - { measure: machines, of: lb-gcp, atLeast: 1 }
