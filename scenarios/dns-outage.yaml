# The DNS provider is down for half an hour: it answers no queries and accepts no changes.
#
# Resolvers answer from their caches for one TTL, and a few for longer. After that, hostnames do not
# resolve, although every load balancer works. The cluster itself needs no DNS.
apiVersion: quorate.dev/v1
kind: Scenario
name: dns-outage
title: Without its DNS provider the cluster keeps working, but clients cannot resolve its hostname
manifest: manifests/three-clouds.yaml
seeds: 50

clients:
  - name: shoppers
    through: web/https
    rate: 40/s
    systems: { linux: 40%, windows: 30%, ios: 20%, android: 10% }
    connectTimeout: 3s

phases:
  - name: DNS is gone
    for: 30m
    faults:
      - { do: dns.outage, where: { provider: cf } }
  - name: DNS is back
    for: 15m

expect:
  - { measure: leaderless, atMost: 0s } # the cluster itself does not notice
  - { measure: replaced, atMost: 0 }
  - { measure: availability, of: shoppers, in: DNS is gone, atMost: 60% } # there is only one DNS provider
  - { measure: availability, of: shoppers, in: DNS is back, atLeast: 99% }
