# The shop on three clouds and bare metal, with fast failover and a replicated database.
apiVersion: quorate.dev/v1
kind: Cluster
extends: three-clouds.yaml
metadata:
  name: webshop
spec:
  # Agents remove the pods of a lost node from Service endpoints, evict them without the usual
  # five-minute wait, and relay traffic around a network partition.
  failover: { pods: true }

  nodePools:
    - { name: rack, monthlyPrice: 50 EUR } # an example; set what one host costs you

  # The database has a synchronous replica at each provider, so no volume has to move.
  storage: null
  workloads:
    - name: web
      spread: { across: provider, whenUnsatisfiable: ScheduleAnyway }
      minAvailable: 3
      traffic: { response: 20Ki }
    - name: orders
      replicas: 3
      prefer: null
      spread: { across: provider }
      data: { size: 30Gi, writes: 10/s, replication: { lag: 0s, failover: 30s } }

  resilience: { rto: 2m }
