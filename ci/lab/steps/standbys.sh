# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/clouds: standbys on the three load balancers, and no `quorate run` on this host. Sourced after
# ci/lab/steps/cluster/recovery.sh, for its object store.

# The addresses of their machines, by provider.
declare -A STANDBY=()

step_standbys() {
  check "the state moves into a bucket" state_moved || return
  check "standbys without a credential are refused, with its name" standbys_refused
  check "with it they are installed" standbys_installed || return
  check "one of them takes the state" within 60 holder
  check "nothing is left to do" run_quorate plan "$MANIFEST_FILE"
  check "a command gets the state from it" apply_clouds
  check "a standby repairs a load balancer" repaired_by_standby aws
  check "its provider is lost: another takes over, and the address leaves DNS" holder_lost
  check "a provider is lost with the bucket: its address leaves DNS" bucket_lost
  check "they are removed with their credentials" standbys_removed
}

# Only the load balancers, and one node in the rack. Three more orchestrators are too much for two cores beside more.
one_node() {
  sed --in-place --regexp-extended -e '/^    - name: control-htz/,/^$/d' -e '/^    - name: workers-htz/,/^$/d' \
    -e "/$RACK.12/d" -e 's/roles: \[worker\]/roles: [control-plane, worker]/' -e 's/interval: 10s/interval: 3s/' "$MANIFEST_FILE"
}

# at_standby ADDRESS [OPTION]... [COMMAND]
at_standby() {
  ssh -q -F none -i "$KEY" -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o BatchMode=yes \
    -o ConnectTimeout=3 "root@$1" "${@:2}" 9>&-
}

# The simulated clouds and the object store are on loopback, so ssh brings their ports to that of the machines.
state_moved() {
  local address url name ports=() store=http://127.0.0.1:8333
  AWS_ENDPOINT_URL=$store start_objects && names_known || return 1
  for url in "${API[@]}" "$store"; do ports+=(-R "${url##*:}:${url#http://}"); done
  for address in $(api_addresses); do
    name=$(at_standby "$address" cat /etc/quorate/owner | sed 's,.*/lb-\(.*\)/1,\1,; s/htz/hetzner/')
    STANDBY[$name]=$address
    # It ends with the machine.
    at_standby "$address" -f -N -o ServerAliveInterval=100 "${ports[@]}" >/dev/null 2>&1 || return 1
  done
  "$QUORATE" state export --state "$STATE" >"$LAB/state.json" && BUCKET="s3://backups/state?endpoint=$store" \
    && run_quorate state import "$LAB/state.json"
}

api_addresses() { awk '$2 == "api.shop.example.com" { print $1 }' "$LAB/hosts"; }
has_addresses() { names_known && [ "$(api_addresses | wc -l)" = "$1" ]; }
variables() { sed 's/^export //' "$LAB/clouds.env" | tr ' ' '\n'; }

standbys_refused() {
  echo "  standbys: { pools: [lb-htz], home: $LAB/home }" >>"$MANIFEST_FILE"
  variables | grep --invert-match HCLOUD_TOKEN >"$LAB/home/environment"
  ! apply_clouds && tail -n 30 "$LAB/quorate.log" | grep HCLOUD_TOKEN
}

standbys_installed() {
  sed --in-place '/^  standbys:/ s/lb-htz/&, lb-aws, lb-gcp/' "$MANIFEST_FILE"
  variables >"$LAB/home/environment" && apply_clouds
}

# Prints the provider of the only one that answers and has the state.
holder() {
  local provider found=()
  for provider in "${!STANDBY[@]}"; do
    ! printf 'GET /metrics HTTP/1.0\r\n\r\n' | at_standby "${STANDBY[$provider]}" nc 127.0.0.1 9467 \
      | grep --count -E '^quorate_(standby|state_unreachable) 0' | grep --quiet 2 || found+=("$provider")
  done
  echo "${found[*]}"
  [ "${#found[@]}" = 1 ]
}

repaired_by_standby() {
  at_standby "${STANDBY[$1]}" systemctl stop quorate-balancer \
    && within 120 at_standby "${STANDBY[$1]}" systemctl is-active quorate-balancer
}

# leaves_dns PROVIDER COMMAND...: the command succeeds while the provider is lost.
leaves_dns() {
  local code=0 since=$SECONDS
  lose "$1" && within 120 has_addresses 2 && ! api_addresses | grep -Fx "${STANDBY[$1]}" || code=1
  note="after $((SECONDS - since)) s"
  "${@:2}" || code=1
  regain
  within 150 has_addresses 3 && within 120 holder && return "$code"
}

holder_lost() { within 60 holder && within 60 has_addresses 3 && leaves_dns "$(holder)" holder; }
bucket_lost() { kill -STOP "$OBJECTS" && leaves_dns aws kill -CONT "$OBJECTS"; }

standbys_removed() {
  local address
  sed --in-place '/^  standbys:/d' "$MANIFEST_FILE"
  apply_clouds || return 1
  for address in "${STANDBY[@]}"; do
    within 40 at_standby "$address" "! pgrep quorate-standby && ! grep -rl $TOKEN /var/lib/quorate /etc/systemd" || return 1
  done
}
