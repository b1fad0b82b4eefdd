# A cluster is built while one provider's API carries out every request and responds six minutes
# later (AWS, 2021-12-07: running machines were fine, and changes took hours).
#
# The orchestrator gives up a call after five minutes. It does not know then whether the machine
# exists, so it asks before it creates anything again. Nothing exists twice, and the build ends soon
# after the API is fast again.
apiVersion: quorate.dev/v1
kind: Scenario
name: slow-provider-api
title: A late response from a provider's API never creates a duplicate machine
manifest: manifests/three-clouds.yaml
seeds: 50
start: empty

phases:
  - name: slow answers
    for: 60m
    faults:
      - { do: provider.api-slow, where: { provider: htz }, add: 6m, when: changing, for: 20m }

expect:
  - { measure: failed-calls, of: htz, atLeast: 1 }
  - { measure: converged, atMost: 30m }
  - { measure: voters, of: htz, atLeast: 1 }
  - { measure: voters, of: aws, atLeast: 1 }
  - { measure: voters, of: gcp, atLeast: 1 }
