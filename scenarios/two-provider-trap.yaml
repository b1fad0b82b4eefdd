# Three etcd members at two providers look redundant, but are no safer than at one provider.
#
# `quorate check` reports this before anything is built (two-providers-give-one), and the run confirms it:
# when the provider with two members is lost, the one member that is left has no quorum.
apiVersion: quorate.dev/v1
kind: Scenario
name: two-provider-trap
title: Two providers are no safer than one, as `quorate check` says
manifest: manifests/two-providers.yaml
seeds: 50

clients:
  - name: kubectl
    through: api/api
    rate: 5/s
    asks: write
    connectTimeout: 3s

phases:
  - name: the provider of one member is lost
    for: 12m
    faults:
      - { do: provider.outage, where: { provider: aws }, at: 1m, for: 5m }
  - name: the provider of two members is lost
    for: 10m
    unavailableByDesign: true
    faults:
      - { do: provider.outage, where: { provider: htz } }
  - name: after
    for: 10m

expect:
  - { measure: diagnosed, of: two-providers-give-one, atLeast: 1 }
  - { measure: leaderless, in: the provider of one member is lost, atMost: 10s }
  - { measure: lost-writes, atMost: 0 }
