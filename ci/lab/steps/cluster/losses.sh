# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/cluster: providers are cut off while clients write. Sourced.

# Cuts a provider off for half a minute: writes by the API's name continue.
provider_lost() {
  writes_begin "-$1-"
  sleep 5
  LOST_AT=$(now_ms)
  ci/lab/tools/firewall cut "$1"
  sleep 30
  ci/lab/tools/firewall heal
  sleep 15
  writes_end
  writes_table "provider $1 lost for 30 s"
  [ "$(writes_gap)" -le 1500 ]
}

# Cuts two providers off: no write can succeed, and clients get an error. The cluster recovers afterwards.
two_lost() {
  local code=0
  writes_begin '-[ab]-'
  sleep 3
  ci/lab/tools/firewall cut a
  ci/lab/tools/firewall cut b
  sleep 10
  admin --request-timeout=3s create configmap rejected --namespace default && code=1
  ci/lab/tools/firewall heal
  within 90 admin --request-timeout=3s get nodes || code=1
  sleep 5
  writes_end
  writes_table "two providers lost for 10 s"
  within 120 nodes_ready 5 || code=1
  return "$code"
}
