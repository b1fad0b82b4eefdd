# A cluster is built while the providers' APIs throttle, fail, lose replies and enforce a quota.
#
# The orchestrator builds everything that does not depend on a failed step. When the quota is raised, the
# next observation finds what is missing. Nothing exists twice, although Hetzner's API loses every tenth
# reply, whether or not it has carried out the request.
apiVersion: quorate.dev/v1
kind: Scenario
name: throttled-scale-out
title: Rate limits, lost responses and a quota delay a build, but cause no duplicate and no orphan
manifest: manifests/three-clouds.yaml
seeds: 100
start: empty

phases:
  - name: trouble
    for: 60m
    faults:
      - { do: provider.api-throttle, where: { provider: htz }, rate: 20/m }
      - { do: provider.lost-reply, where: { provider: htz }, share: 10% }
      - { do: provider.api-error, where: { provider: gcp }, share: 20% }
      - { do: provider.quota, where: { provider: aws }, limit: 1 }
  - name: relief
    for: 60m

expect:
  - { measure: converged, in: relief, atMost: 60m }
  - { measure: failed-calls, of: htz, atLeast: 1 }
  - { measure: failed-calls, of: aws, atLeast: 1 }
  - { measure: voters, of: htz, atLeast: 1 }
  - { measure: voters, of: aws, atLeast: 1 }
  - { measure: voters, of: gcp, atLeast: 1 }
