# A drill of ci/lab/steps/cluster/drills.sh, which copies it beside the lab's manifest. By then pods tolerate a lost node for 17 s.
apiVersion: quorate.dev/v1
kind: Scenario
name: lost-worker
title: The pods of a lost worker start on another one
manifest: machines.yaml

orchestrator: { heals: false }

phases:
  - name: a worker is lost
    for: 100s
    faults:
      - { do: node.kill, where: { name: w-a/1 }, at: 2s, for: 95s }

expect:
  - { measure: pods-missing, of: idle, atLeast: 17s }
  - { measure: pods-missing, of: idle, atMost: 45s }
