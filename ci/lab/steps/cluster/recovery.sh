# shellcheck shell=bash
# Part of ci/lab/lanes/cluster: every machine and the state are lost, and `quorate recover` brings the cluster back
# from a copy of etcd's snapshot in an object store on this host, with its encrypted Secrets. Sourced.

export AWS_ACCESS_KEY_ID=quorate-lab AWS_SECRET_ACCESS_KEY=quorate-lab AWS_ENDPOINT_URL=http://127.0.0.1:8333

# store_accepts PATH [--data TEXT]: makes a bucket, or an object in one. 409: an earlier request has made it,
# although its answer came too late.
store_accepts() {
  local path=$1 code
  shift
  code=$(curl --silent --show-error --output /dev/null --write-out '%{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 \
    --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" --request PUT \
    --header "x-amz-content-sha256: UNSIGNED-PAYLOAD" "$@" "$AWS_ENDPOINT_URL/$path")
  [ "$code" = 200 ] || [ "$code" = 409 ] || { echo "the object store answers $code"; return 1; }
}

# start_objects: the object store, until the lane ends. $OBJECTS is its process.
start_objects() {
  local program
  program=$(ci/interop/object-store --program) || return 1
  rm -rf "$LAB/objects"
  mkdir -p "$LAB/objects"
  "$program" server -dir="$LAB/objects" -ip=127.0.0.1 -ip.bind=127.0.0.1 -s3 -filer -volume.max=100 \
    -master.volumeSizeLimitMB=64 >"$LAB/objects.log" 2>&1 9>&- &
  OBJECTS=$!
  BACKGROUND+=("$OBJECTS")
  # The server accepts a bucket some seconds before it can store an object, and may refuse again after the first.
  within 90 store_accepts backups && within 90 store_accepts backups/first --data text \
    && within 90 store_accepts backups/second --data text
}

stop_objects() {
  [ -z "${OBJECTS:-}" ] || { kill "$OBJECTS" && wait "$OBJECTS"; } 2>/dev/null
  rm -rf "$LAB/objects"
}

recovered() {
  local machine key=$LAB/age.txt from=s3://backups/lab
  ci/packages age curl && start_objects || return 1
  rm -f "$key"
  age-keygen -o "$key" || return 1
  admin create configmap copied --namespace default || return 1
  "$QUORATE" etcd snapshot "$LAB/machines.yaml" --state "$STATE" --backup "$from" \
    --recipient "$(age-keygen -y "$key")" || return 1
  for machine in $(machines); do
    within 60 unplugged "$machine" && virsh --quiet undefine "$machine" || return 1
  done
  rm -rf "$STATE"
  timed "all machines lost, and back from a bucket" "$QUORATE" recover "$LAB/machines.yaml" \
    --state "$STATE" --from "$from" --identity "$key" --yes || return 1
  stop_objects
  # The old kubeconfig still works: the certificate authorities are the same.
  within 180 nodes_ready 5 && admin get configmap copied --namespace default && sealed_is_read || return 1
  # After the step `replace` the snapshot has none of their Nodes.
  [ "$(admin get nodes --selector node-role.kubernetes.io/control-plane --output name | wc -l)" = 3 ]
}
