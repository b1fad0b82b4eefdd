# shellcheck shell=bash disable=SC2034
# Part of ci/lab/lanes/operators: the two sets of CloudNativePG's settings that it measures. Sourced.

# For how many seconds the loss of the primary's provider may stop writes.
declare -A PAUSE_LIMIT=([default]=45 [tuned]=20)

# Filters of jq for the operator's Deployment.
declare -A OPERATOR_SETTINGS=([default]=. [tuned]='
  .spec.replicas = 2
  | .spec.template.spec.topologySpreadConstraints = [{
      maxSkew: 1, topologyKey: "quorate.dev/provider", whenUnsatisfiable: "DoNotSchedule",
      labelSelector: .spec.selector, matchLabelKeys: ["pod-template-hash"] }]
  | .spec.template.spec.containers[0].resources.requests.cpu = "300m"
  | .spec.template.spec.containers[0].env += [{ name: "STANDBY_TCP_USER_TIMEOUT", value: "2000" }]
  | .spec.template.spec.containers[0].args += ["--leader-lease-duration=4", "--leader-renew-deadline=3"]')

# Filters of jq for the database's Cluster. The label is for the failover agents, and changes nothing for the operator.
readonly OPT_IN='.spec.inheritedMetadata.labels["quorate.dev/fast-failover"] = "true"'
declare -A DATABASE_SETTINGS=([default]=$OPT_IN [tuned]=$OPT_IN'
  | .spec.primaryLease = { leaseDurationSeconds: 6, renewDeadlineSeconds: 4, retryPeriodSeconds: 1 }
  | .spec.resources.requests.cpu = "500m"
  | .spec.smartShutdownTimeout = 10
  | .spec.postgresql.parameters.wal_retrieve_retry_interval = "1s"')

# The arguments of the controller manager, which puts the new primary into the Service.
declare -A ELECTION=([default]='' [tuned]='leader-elect-lease-duration: 10s, leader-elect-renew-deadline: 8s, leader-elect-retry-period: 1s')
