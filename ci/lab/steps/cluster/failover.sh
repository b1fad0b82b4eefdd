# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/cluster and bench/failover: what users see of losses, with the failover agents. Sourced after
# ci/lab/lib/users.sh. `CALM=SECONDS` is how long no false alarm may cost a request.

step_failover() {
  local before=("${CHANGES[@]}")
  check "a third worker, and the shop at three providers" web_at_three_providers shop_has_users || return
  # With clients in three pods, an `apply` on all machines saturates two cores. The mesh agents then wait for a CPU, and
  # connections exceed the load balancer's connect timeout.
  CALLERS=1 check "agents are installed, and no request fails" changed_under_users FAILOVER=
  nothing_left_to_do || return
  check "agents are confined, and get their ServiceAccount back" agents_confined
  check "the provider with both leaders is lost: users are served within 5 s" served_within 5 leaders_lost 20
  check "its pods return by themselves" web_serves
  check "a worker is lost: users are served within 5 s" served_within 5 worker_lost 15
  check "its pods return by themselves" web_serves
  check "the only pod of a Service stays in it" only_pod_stays
  check "watches of pods at a lost API server are reset within 5 s, and no others" watches_reset
  check "the port of a connection that was reset leads to another pod" ports_reused
  check "two providers lose each other: users are served within 10 s" served_within 10 providers_parted 20
  check "traffic returns to the direct path" detours_ended
  check "status names detours, the plan keeps them, and killed agents set them again" detours_kept
  check "traffic leaves a provider by one command, and no request fails" provider_avoided
  check "a Service that needs its pods there keeps them" avoided_pods_needed
  check "traffic returns, and no request fails" provider_restored
  check "the pods of a lost provider run elsewhere within 90 s" pods_moved
  check "lost packets, busy processors and elections withdraw no pod" no_false_alarm "${CALM:-60}"
  CALLERS=1 check "agents are removed, and no request fails" changed_under_users FAILOVER='# '
  check "nothing of them is left" on_each "! ls /opt/quorate/bin /etc/systemd/system /var/lib /var/lib/quorate | grep failover"
  check "neither is their webhook" no_webhook
  check "a web server replaces the shop" shop_replaced
  CHANGES=("${before[@]}")
  write_manifest "${CHANGES[@]}"
  check "the third worker is removed" apply
}

step_calm() {
  [ -z "$HAS_WEB" ] || check "the web server is deleted" web_deleted
  check "the shop" shop_has_users && check "agents are installed" changed_under_users FAILOVER= DEGRADED= || return
  check "lost packets, busy processors and elections withdraw no pod" no_false_alarm "${CALM:-3600}"
}

shop_has_users() { shop_deployed 6 && HAS_WEB=yes && web_serves; }
shop_replaced() { shop_deleted && web_deployed; }

# web_at_three_providers COMMAND: the command deploys it.
web_at_three_providers() {
  [ -z "$HAS_WEB" ] || web_deleted
  CHANGES+=(WORKER_C=)
  write_manifest "${CHANGES[@]}" && apply && within 60 nodes_ready 6 && "$1"
}

# changed_under_users NAME=VALUE...
changed_under_users() {
  CHANGES+=("$@")
  write_manifest "${CHANGES[@]}" && under_users apply
}

# under_users COMMAND...: it succeeds, and no request fails.
under_users() {
  local code=0
  users_begin
  sleep 1
  "$@" || code=1
  sleep 3
  users_end
  note="$(wc -l <"$LAB/users.log") requests"
  users_all_served && return "$code"
}

traffic() { "$QUORATE" traffic "$1" "$LAB/machines.yaml" "$2" --state "$STATE" --yes; }

# Longer than the controller of slices needs to bring endpoints back. Then the provider's web server and load balancer drop
# all packets, and nobody notices.
provider_avoided() {
  local code=0 machine
  # Earlier faults have left unanswered connections in conntrack. A new one from the same port would go to the same pod.
  for machine in $(machines | grep -- -w-); do on "$machine" conntrack --delete --proto tcp --state SYN_SENT &>/dev/null; done
  under_users traffic avoid b && within 15 ready_endpoints web 4 && sleep 3 || return 1
  for machine in $(machines | grep -E -- '-(w|lb)-b-'); do
    on "$machine" "nft 'table ip broken { chain web { type filter hook prerouting priority -300;
      tcp dport { 80, 8080, 30080 } drop; }; }'" || code=1
  done
  users_begin -b- && sleep 22 && users_end
  for machine in $(machines | grep -E -- '-(w|lb)-b-'); do on "$machine" nft delete table ip broken; done
  users_all_served && [ "$(addresses_of_name)" = 2 ] && return "$code"
}

addresses_of_name() { "${WITH_DNS[@]}" getent ahostsv4 www.qlab.test | grep --count STREAM; }

avoided_pods_needed() {
  local pod
  pod=$(pod_at b) && own_service "$pod" && within 5 ready_endpoints only 1 && sleep 5 && ready_endpoints only 1 \
    && ready_endpoints web 4 && own_service_deleted "$pod"
}

provider_restored() {
  under_users traffic restore b && within 30 ready_endpoints web 6 && [ "$(addresses_of_name)" = 3 ]
}

# The agent has a role of its own, and sees neither the cluster's keys nor systemd.
agents_confined() {
  local node pid account=system:serviceaccount:kube-system:quorate-failover
  node=$(machines | grep -- -cp- | sed -n 1p)
  pid=$(on "$node" systemctl show --property MainPID --value quorate-failover)
  on "$node" "test -e /proc/$pid/root/var/lib/quorate/failover.json && ! test -e /proc/$pid/root/etc/kubernetes/pki \
    && ! test -e /proc/$pid/root/run/systemd/private && ! touch /proc/$pid/root/var/lib/quorate/x 2>/dev/null \
    && grep -q 'CapBnd:.0*3000\$' /proc/$pid/status" \
    && admin auth can-i patch endpointslices --all-namespaces --as "$account" \
    && ! admin auth can-i get secrets --all-namespaces --as "$account" \
    && admin delete serviceaccount --namespace kube-system quorate-failover \
    && within 30 admin get serviceaccount --namespace kube-system quorate-failover && sleep 20
}

no_webhook() { ! admin get mutatingwebhookconfigurations --output name | grep quorate; }

# With the leader of the controller manager, whose successor begins to wait anew.
pods_moved() {
  local code=0 provider since
  witnesses_reset && provider=$(provider_of_leaders) || return 1
  ci/lab/tools/firewall cut "$provider"
  since=$SECONDS
  sleep 30
  within 70 ready_endpoints web 6 || code=1
  note="$((SECONDS - since)) s"
  ((SECONDS - since <= 90)) || code=1
  ci/lab/tools/firewall heal
  within 120 nodes_ready 6 && witnesses_reset && shop_deleted && shop_has_users && return "$code"
}

pod_at() { web get pods --selector app=web --field-selector "spec.nodeName=$(on "$(worker_at "$1")" hostname)" --output name | sed -n 1p; }
own_service() { web label "$1" only=yes && web expose "$1" --name only --port 8080; }
own_service_deleted() { web delete service only && web label "$1" only-; }

# served_within SECONDS FAULT...
served_within() { "${@:2}" && note=$(users_served_after "$LOST_AT" "$1"); }

# under_fault WHAT SECONDS PATTERN COMMAND...: a command of ci/lab/tools/firewall. The pattern is that of users_begin.
under_fault() {
  users_begin "$3"
  sleep 4
  ci/lab/tools/firewall "${@:4}" || { users_end; return 1; }
  LOST_AT=$(now_ms)
  sleep "$2"
  users_end
  ci/lab/tools/firewall heal
  users_table "$1 for $2 s" "$LOST_AT"
}

# etcdctl_on NODE ARGUMENT...
etcdctl_on() {
  local pki=/etc/kubernetes/pki/etcd
  admin exec --namespace kube-system "etcd-$1" -- etcdctl --cacert $pki/ca.crt --cert $pki/peer.crt \
    --key $pki/peer.key "${@:2}"
}

# lead_etcd NODE
lead_etcd() {
  local members
  members=$(etcdctl_on "$1" member list | tr -d ,) || return 1
  etcdctl_on "$1" --endpoints "$(awk '{ print $5 }' <<<"$members" | paste -sd ,)" \
    move-leader "$(awk -v name="$1" '$3 == name { print $1 }' <<<"$members")"
}

# Prints the provider with the leader of the controller manager, and moves that of etcd there.
provider_of_leaders() {
  local node provider
  node=$(admin get lease kube-controller-manager --namespace kube-system --output 'jsonpath={.spec.holderIdentity}') \
    && provider=$(admin get node "${node%_*}" --output 'jsonpath={.metadata.labels.quorate\.dev/provider}') \
    && within 30 lead_etcd "${node%_*}" >&2 && echo "$provider"
}

# leaders_lost SECONDS
leaders_lost() {
  local provider
  witnesses_reset && provider=$(provider_of_leaders) || return 1
  under_fault "provider $provider lost with both leaders" "$1" "-$provider-" cut "$provider"
}

worker_lost() {
  witnesses_reset && under_fault "a worker lost" "$1" -w-b- isolate "$(public_address "$(worker_at b)")"
}

providers_parted() { witnesses_reset && under_fault "a and b parted" "$1" '' part a b; }

# The two ends do not return in the same instant, which may cost a SYN. Users who wait for only one are not judged.
detours_ended() {
  local code=0
  users_begin
  sleep 8
  within 20 no_detours || code=1
  users_end
  users_table "the return from the detours"
  sed --in-place '/^inside new /d' "$LAB/users.log"
  users_all_served && return "$code"
}

no_detours() { on_each "! { wg show quorate0 allowed-ips; ip route show table local; } | grep -F 254.88."; }

detours_kept() {
  local code=0 worker other
  worker=$(worker_at a)
  read -r other _ < <(mesh_interface "$(worker_at b)")
  # Each agent returns to a path only once in ten minutes, and this path has just returned.
  on_each "systemctl restart quorate-failover" && witnesses_reset || return 1
  ci/lab/tools/firewall part a b
  sleep 10
  COLUMNS=600 status >"$LAB/status.log"
  grep 'w-b/[0-9]*: reached only through .*-c/' "$LAB/status.log" && nothing_to_do || code=1
  on "$worker" systemctl kill --signal KILL quorate-failover && sleep 1 \
    && within 15 on "$worker" ping -c 1 -W 1 "$other" || code=1
  on "$worker" "systemctl stop quorate-failover && ! wg show quorate0 allowed-ips | grep -F 254.88." || code=1
  ci/lab/tools/firewall heal
  # Also without its agent, and although the others still have their detours to it.
  within 15 on "$worker" ping -c 1 -W 1 "$other" || code=1
  on "$worker" systemctl start quorate-failover && within 30 no_detours && web_serves && return "$code"
}

# One of the two pods of a worker gets a Service of its own. Both leave the Service of all pods.
only_pod_stays() {
  local code=0 worker pod
  worker=$(worker_at b)
  witnesses_reset && pod=$(pod_at b) && own_service "$pod" && within 30 ready_endpoints only 1 || return 1
  ci/lab/tools/firewall isolate "$(public_address "$worker")"
  sleep 6
  ready_endpoints web 4 && ready_endpoints only 1 || code=1
  ci/lab/tools/firewall heal
  own_service_deleted "$pod" && web_serves && return "$code"
}

watches_reset() {
  local code=0
  witnesses_reset || return 1
  note=$(nsenter --net --target "$(web_processes | head -n 1)" python3 ci/lab/workloads/watchers.py \
    nsenter --net --target $$ ci/lab/tools/firewall isolate "$(public_address "$(machines | grep -- -cp-c-)")") || code=1
  ci/lab/tools/firewall heal
  web_serves && return "$code"
}

ports_reused() {
  local code=0
  witnesses_reset || return 1
  note=$(nsenter --net --target "$(web_processes -w-b- | head -n 1)" python3 ci/lab/workloads/same-ports.py "$WEB_SERVICE" \
    nsenter --net --target $$ ci/lab/tools/firewall isolate "$(public_address "$(worker_at b)")") || code=1
  ci/lab/tools/firewall heal
  web_serves && return "$code"
}

# no_false_alarm SECONDS: the lost packets themselves cost requests, so this reads what the agents have done.
no_false_alarm() {
  local since=$EPOCHSECONDS busy=() nodes node moves=0
  nodes=$(admin get nodes --selector node-role.kubernetes.io/control-plane --output 'jsonpath={.items[*].metadata.name}')
  ci/lab/tools/firewall lose 2 || return 1
  users_begin
  for _ in $(seq "$(nproc)"); do
    timeout "$1" sha256sum /dev/zero 9>&- &
    busy+=($!)
  done
  while ((EPOCHSECONDS < since + $1)); do
    for node in $nodes; do
      ! lead_etcd "$node" || moves=$((moves + 1))
      sleep $((5 + $1 / 240))
    done
  done
  wait "${busy[@]}"
  users_end
  ci/lab/tools/firewall heal
  users_table "2 % of the packets lost for $1 s"
  note="$moves elections in $1 s"
  ((moves > 0)) && on_each "systemctl is-active quorate-failover && ! journalctl -q -u quorate-failover --since @$since | grep ."
}
