# shellcheck shell=bash
# A private registry mirror, and the files and sysctls of node pools. Sourced by ci/lab/lanes/addons.
# shellcheck disable=SC2016,SC2154 # jq's variables; $packages is the lane's

MIRROR_FILES=$LAB/mirror
MIRROR_ADDRESS=10.${NETWORK[a]}.0.1
# Nothing listens at this port of the lab's host, so only the mirror can provide the registry's images.
MIRRORED_REGISTRY=$MIRROR_ADDRESS:5444
POOL_SYSCTL=/proc/sys/net/core/somaxconn

start_mirror() {
  mkdir -p "$MIRROR_FILES"
  echo 'ana:first "$ecret' | tee "$MIRROR_FILES/accepted" >"$MIRROR_FILES/login"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mirror \
    -addext "subjectAltName=IP:$MIRROR_ADDRESS" -keyout "$MIRROR_FILES/key.pem" -out "$MIRROR_FILES/ca.pem" || return
  python3 ci/lab/workloads/registry.py "$MIRROR_ADDRESS" 5443 "$packages"/images/pause*.tar "$MIRROR_FILES" \
    >"$LAB/mirror.log" 2>&1 9>&- &
  BACKGROUND+=($!)
  within 20 curl --silent --noproxy '*' --cacert "$MIRROR_FILES/ca.pem" "https://$MIRROR_ADDRESS:5443/v2/"
}

# pull_ends_in PATTERN: the state of a new pod with an image of the registry.
pull_ends_in() {
  local name=pull-$RANDOM code=0
  admin run "$name" --image "$MIRRORED_REGISTRY/app:$name" \
    --overrides "{\"spec\": {\"nodeName\": \"$(worker_at a)\", \"terminationGracePeriodSeconds\": 1}}" || return
  within 60 says "$1" admin get pod "$name" --output 'jsonpath={.status.containerStatuses[0].state}' || code=1
  admin delete pod "$name"
  return "$code"
}

mirror_is_added() {
  edit_manifest --arg name "$MIRRORED_REGISTRY" --arg url "https://$MIRROR_ADDRESS:5443/v2/cache" --arg at "$MIRROR_FILES" \
    '.spec.kubernetes.registries = [{$name, mirrors: [{$url, ca: "\($at)/ca.pem", credentials: {file: "\($at)/login"}}]}]' \
    && undisturbed apply && pull_ends_in running
}

password_is_rotated() {
  echo ana:second-password >"$MIRROR_FILES/accepted"
  pull_ends_in 'ErrImagePull|ImagePullBackOff' && cp "$MIRROR_FILES/accepted" "$MIRROR_FILES/login" \
    && undisturbed apply >"$LAB/rotation.log" 2>&1 && pull_ends_in running
}

password_is_not_stored() {
  grep --recursive --files-with-matches --fixed-strings -e second-password -e "$(printf ana:second-password | base64)" \
    "$STATE"* "$LAB/rotation.log"
  [ $? = 1 ]
}

edit_workers() { edit_manifest "(.spec.nodePools[] | select(.name | startswith(\"w-\"))) |= ($1)"; }
worker_settings() { on "$(worker_at "$1")" cat /etc/issue "$POOL_SYSCTL"; }

mistake_stops_at_one_machine() {
  edit_workers '.files = [{path: "/etc/issue", content: "$(id)\n"}] | .packages = ["socat"] | .sysctls = {"net.core.typo": 1}' \
    && says 'no sysctl net.core.typo' apply && [ "$(worker_settings b)" = "$1" ]
}

settings_reach_the_workers() {
  edit_workers '.sysctls = {"net.core.somaxconn": 5000}' && undisturbed apply \
    && diff <(worker_settings a && worker_settings b) <(printf '$(id)\n5000\n$(id)\n5000\n')
}

settings_are_removed() {
  edit_workers 'del(.files, .sysctls, .packages)' && edit_manifest 'del(.spec.kubernetes.registries)' && undisturbed apply \
    && [ "$(worker_settings a)" = "$1" ] && [ "$(worker_settings b)" = "$1" ] \
    && on "$(worker_at a)" "! grep -r $MIRROR_ADDRESS /etc/containerd"
}

step_hosts() {
  local original
  original=$(worker_settings b)
  check "a mirror with its own CA and a login" start_mirror || return
  check "a pod pulls through the mirror, and no pod restarts" mirror_is_added
  check "a new password reaches containerd, and no pod restarts" password_is_rotated
  check "neither the state nor the output has the password" password_is_not_stored
  check "a misspelled sysctl stops the rollout at the first machine" mistake_stops_at_one_machine "$original"
  check "a file and a sysctl reach the workers, and no pod restarts" settings_reach_the_workers
  check "removed entries restore the machines" settings_are_removed "$original"
}
