# shellcheck shell=bash disable=SC2034
# Requests from outside to the shop of ci/lab/lib/shop.sh, and their figures. Sourced after ci/lab/lib/clients.sh.

SHOP_PORT=80 SHOP_TTL=2 SHOP_RATE=${SHOP_RATE:-20}

# trial NAME: the next requests, journals and statuses are saved in a directory of this name, which is $TRIAL.
trial() {
  TRIAL=$LAB/trials/$1
  rm -rf "$TRIAL" && mkdir -p "$TRIAL"
}

# customers_begin PATH...
customers_begin() {
  : >"$TRIAL/requests"
  "${WITH_DNS[@]}" nice -n -5 /usr/bin/python3 ci/lab/workloads/shop/customers.py www.qlab.test "$SHOP_PORT" "$SHOP_RATE" \
    "$SHOP_TTL" "$@" >>"$TRIAL/requests" 9>&- &
  CUSTOMERS=$!
  within 10 test -s "$TRIAL/requests" || { customers_end; return 1; }
}

customers_end() { kill "$CUSTOMERS" && wait "$CUSTOMERS"; }

# customers_for SECONDS PATH...
customers_for() { customers_begin "${@:2}" && sleep "$1" && customers_end; }

# figure PATH SINCE FILTER: applies a filter to the result of ci/lab/workloads/shop/figures.jq. Fails if that gives `false`.
figure() {
  jq --slurp --arg path "$1" --argjson since "$2" --argjson network "${NETWORK[a]}" --from-file ci/lab/workloads/shop/figures.jq \
    "$TRIAL/requests" | jq --raw-output --exit-status "def short: . * 10 | round / 10; $3"
}

# requests_meet PATH SINCE CONDITION: also puts the figures into the check's line.
requests_meet() {
  note=$(figure "$1" "$2" '"\(.failed | short)% of \(.requests) failed, median \(.median | short) ms, \(.crossing | short)% at a second provider"') \
    && figure "$1" "$2" tojson && figure "$@" && return
  grep "\"$1\".*\"error\"" "$TRIAL/requests" | tail -n 5
  return 1
}

# all_providers_serve PATH...: the name has all load balancers, pods at all providers answer, and no request fails.
all_providers_serve() {
  local path
  customers_for 2.5 "$@" || return
  for path; do requests_meet "$path" 0 '.failed == 0 and .addresses == [3] and .providers == "abc"' || return; done
}

# drops_nothing TRIAL COMMAND...: the command succeeds, and no request fails meanwhile.
drops_nothing() {
  local code=0 begun
  begun=$(now_ms)
  trial "$1" && customers_begin / || return
  "${@:2}" || code=1
  # Deleted pods run for four more seconds.
  sleep 5
  customers_end || code=1
  agents_saved "$TRIAL" "$begun"
  requests_meet / 0 '.failed == 0' && return "$code"
}
