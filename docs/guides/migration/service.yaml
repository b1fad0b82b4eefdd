# Exposes PostgreSQL to the other cluster and to your computer.
apiVersion: v1
kind: Service
metadata: { name: postgres-migration }
spec:
  type: NodePort
  selector: { app: postgres }
  ports: [{ port: 30432, nodePort: 30432, targetPort: 5432 }]
  # A readiness probe that fails during a switchover must not prolong the pause.
  publishNotReadyAddresses: true
