# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/volumes: the servers on this host, which are an object store and the witness of pod starts. Sourced.

# The address belongs to no provider's network, so it outlasts all of them.
HOST_ADDRESS=10.$((NETWORK[a] + 6)).0.1 WITNESS_PORT=8400 STORE_PID=
export AWS_ACCESS_KEY_ID=quorate-lab AWS_SECRET_ACCESS_KEY=quorate-lab-secret AWS_ENDPOINT_URL=http://$HOST_ADDRESS:8333
export no_proxy=$HOST_ADDRESS${no_proxy:+,$no_proxy}

witness_start() {
  ip address replace "$HOST_ADDRESS/32" dev lo \
    && background socat -u "TCP-LISTEN:$WITNESS_PORT,bind=$HOST_ADDRESS,reuseaddr,fork" "OPEN:$LOGS/starts,creat,append"
}

# store_put PATH [CURL OPTION]...: creates a bucket or an object. The status 409 means that the bucket exists.
store_put() {
  curl --silent --show-error --max-time 5 --output /dev/null --write-out '%{http_code}' --request PUT \
    --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "$AWS_ENDPOINT_URL/$1" | says '^(200|409)$' cat
}

store_start() {
  local seaweedfs
  [ -z "$STORE_PID" ] || return 0
  seaweedfs=$(ci/lab/images/seaweedfs) && mkdir -p "$LOGS/objects" || return
  background "$seaweedfs/bin/weed" server -dir="$LOGS/objects" -ip="$HOST_ADDRESS" -ip.bind="$HOST_ADDRESS" -s3 -filer \
    -volume.max=100 -master.volumeSizeLimitMB=1024 -master.telemetry=false >"$LOGS/objects.log" 2>&1
  STORE_PID=$!
  # The server accepts a bucket some seconds before it can store an object, and may refuse again after the first.
  within 90 store_put backups && within 90 store_put backups/first --data text && within 90 store_put backups/second --data text
}

# A graceful shutdown takes half a minute.
store_stop() {
  [ -z "$STORE_PID" ] || background_stop KILL "$STORE_PID"
  STORE_PID=
}

servers_stop() {
  store_stop
  ip address delete "$HOST_ADDRESS/32" dev lo 2>/dev/null
  [ -e "$KEPT" ] || rm -rf "$LOGS/objects"
}
