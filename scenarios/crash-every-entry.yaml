# The orchestrator crashes while it builds a new cluster.
#
# Each seed crashes at another entry of the journal, before or after it is durable. The orchestrator restarts from
# the journal alone, observes what exists, and continues. Two seeds for each entry cover every point of an apply.
apiVersion: quorate.dev/v1
kind: Scenario
name: crash-every-entry
title: An orchestrator that crashes anywhere in an apply leaves no orphan and no duplicate
manifest: manifests/three-clouds.yaml
seeds: 400
start: empty
orchestrator: { restart: 5s }

phases:
  - name: apply
    for: 60m
    faults:
      - { do: orchestrator.crash }
      - { do: provider.lost-reply, where: { provider: gcp }, share: 5%, for: 30m }

expect:
  - { measure: crashes, atLeast: 1 }
  - { measure: converged, atMost: 10m }
  - { measure: voters, of: htz, atLeast: 1 }
  - { measure: voters, of: aws, atLeast: 1 }
  - { measure: voters, of: gcp, atLeast: 1 }
