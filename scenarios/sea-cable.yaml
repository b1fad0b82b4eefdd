# A cable across the Atlantic is cut, and packets take a longer route.
#
# The cluster is in Europe and notices nothing. Clients in Virginia wait for three longer round trips: for
# the connection, for TLS and for the request. Those in Frankfurt are served as fast as before.
apiVersion: quorate.dev/v1
kind: Scenario
name: sea-cable
title: A longer route across the Atlantic slows down the clients behind it, and no others
manifest: manifests/three-clouds.yaml
seeds: 50

clients:
  - name: frankfurt
    through: web/https
    rate: 20/s
    near: { type: aws, region: eu-central-1 }
    connectTimeout: 3s
  - name: virginia
    through: web/https
    rate: 20/s
    near: { type: aws, region: us-east-1 }
    connectTimeout: 3s

phases:
  - name: before
    for: 5m
  - name: the cable is cut
    for: 15m
    faults:
      - { do: net.delay, where: { provider: aws, region: us-east-1 }, add: 40ms, jitter: 5ms }

expect:
  - { measure: latency, of: virginia, percentile: 50%, in: before, atMost: 480ms }
  - { measure: latency, of: virginia, percentile: 50%, in: the cable is cut, atLeast: 500ms }
  - { measure: latency, of: virginia, in: the cable is cut, atMost: 1s }
  - { measure: latency, of: frankfurt, in: the cable is cut, atMost: 300ms }
  - { measure: availability, atLeast: 99.9% } # slower, and nothing fails
