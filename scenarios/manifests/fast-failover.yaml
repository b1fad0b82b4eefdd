# The shop on three clouds and bare metal, with fast failover.
#
# Agents on the nodes remove the pods of a lost node from Service endpoints, and relay traffic around
# a network partition. Stateless pods are rescheduled without the usual five-minute wait.
apiVersion: quorate.dev/v1
kind: Cluster
extends: three-clouds.yaml
metadata:
  name: webshop
spec:
  failover: { pods: true }
