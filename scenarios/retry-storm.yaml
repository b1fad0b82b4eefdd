# Fourteen of twenty pods are down for five minutes, and the other six get all requests.
#
# Their queues grow until clients give up before they are served, so nearly all requests fail. When all
# pods are back, those without a queue serve the readers, who do not retry. Shoppers try three times:
# that is more than all pods can serve, so the overload continues although its cause is gone.
apiVersion: quorate.dev/v1
kind: Scenario
name: retry-storm
title: If clients retry, an overload continues after its cause is gone
manifest: manifests/busy-pods.yaml
seeds: 20

clients:
  - name: readers
    through: web/blog
    rate: 40/s
    connectTimeout: 1s
    timeout: 5s
  - name: shoppers
    through: web/shop
    rate: 40/s
    connectTimeout: 1s
    timeout: 5s
    retries: { times: 2, backoff: 1s }

orchestrator: { heals: false } # the outage is over before anything would be replaced

phases:
  - name: all pods answer
    for: 1m
  - name: six of twenty pods
    for: 5m
    faults:
      - { do: provider.outage, where: { provider: htz } }
  - name: all pods are back
    for: 20m

expect:
  - { measure: availability, of: readers, in: all pods answer, atLeast: 99% }
  - { measure: availability, of: shoppers, in: all pods answer, atLeast: 99% }
  - { measure: availability, of: readers, in: six of twenty pods, atMost: 20% }
  - { measure: availability, of: shoppers, in: six of twenty pods, atMost: 20% }
  - { measure: pods-missing, of: shop, in: all pods are back, atMost: 1m }
  - { measure: availability, of: readers, in: all pods are back, atLeast: 60% }
  - { measure: availability, of: shoppers, in: all pods are back, atMost: 10% }
