#!/usr/bin/env bash
# Functions of all sessions. A session fails with the first command that fails.
set -Eeuo pipefail
trap 'echo "failed: ${BASH_SOURCE[*]##*/}, lines $LINENO ${BASH_LINENO[*]}" >&2' ERR
trap 'jobs -p | xargs -r kill 2>/dev/null || true' EXIT

# How many seconds a wait may take on a machine that is busy with other tests.
readonly PATIENCE=180

# skip REASON: ends a session that cannot run here.
skip() { echo "SKIPPED: $1" >&2 && exit 77; }

# eventually COMMAND...: waits until the command succeeds.
eventually() {
  local deadline=$((SECONDS + PATIENCE))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "after $PATIENCE s, not yet: $*" >&2 && return 1; }
    sleep 0.02
  done
}

# while_it_runs COMMAND...: waits until the command succeeds, and fails if the last background job ends without that.
while_it_runs() { eventually holds_or_has_ended "$@" && "$@"; }
holds_or_has_ended() { "$@" || has_ended $!; }
has_ended() { ! kill -0 "$1" 2>/dev/null; }

# finish PID: waits for a background job, and has its exit code. The session fails if the job does not end.
finish() {
  eventually has_ended "$1" || exit 1
  wait "$1"
}

# No machine asks for the mesh agent. The digest of the whole program would take long.
apply() { quorate apply shop.yaml --yes --agent key.pub "$@"; }
# A plan with changes is a success too.
plan() { quorate plan shop.yaml "$@" || [ $? = 2 ]; }

# said WORDS: the last message has these words.
said() { [[ $(tr -s ' \n' ' ' <<<"$message") == *"$1"* ]]; }

# says WORDS COMMAND...: the command succeeds and prints these words.
says() { ends_as success "$@"; }

# refused WORDS COMMAND...: the command fails and prints these words.
refused() { ends_as failure "$@"; }

ends_as() {
  local ending=success
  last=("${@:3}")
  message=$(trap - ERR && "${last[@]}" 2>&1) || ending=failure
  printf '$ %s\n%s\n' "${last[*]}" "$message" >&2
  [ "$ending" = "$1" ] && said "$2"
}

# again [ARGUMENT...]: repeats the command of the last message, with more arguments.
again() { "${last[@]}" "$@"; }

# advised BEGINNING [PLACEHOLDER VALUE]...: runs the command that the last message has in backquotes.
advised() {
  local line=$1${message#*\`"$1"}
  said "\`$1"
  line=${line%%\`*}
  shift
  while [ $# -gt 0 ]; do
    line=${line/"$1"/"$2"}
    shift 2
  done
  eval "$line"
}

# edit OLD NEW [FILE]: changes the first match.
edit() {
  local file=${3:-shop.yaml} text
  text=$(<"$file")
  [[ $text == *"$1"* ]] && printf '%s\n' "${text/"$1"/"$2"}" >"$file"
}

# cloud METHOD PATH [BODY]: sends a request to the simulated cloud, as its owner would.
cloud() {
  curl -fsS --max-time "$PATIENCE" -X "$1" --data-binary "${3:-}" "http://$(<clouds)$2" \
    -H 'authorization: AWS4-HMAC-SHA256 Credential=owner/20260101/eu-central-1/ec2/aws4_request'
}
fault() { cloud POST /_quorate/faults "faults: [{ do: provider.$1 }]"; }
end_faults() { cloud DELETE /_quorate/faults; }

# start WORDS COMMAND...: starts a server and waits until it has printed these words.
start() {
  : >server.log
  "${@:2}" >server.log 2>&1 &
  await "$1"
}

# await WORDS: waits until the server has printed these words, too.
await() { while_it_runs grep -qF "$1" server.log || { cat server.log >&2 && return 1; }; }
stop() { kill $! && finish $!; }

# manifest PROVIDERS POOLS [LINE]: writes the manifest.
manifest() {
  cat >shop.yaml <<END
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  ssh: { credentials: { file: key } }
  providers: [$1]
  nodePools: [$2]
  ${3:-}
END
}

# pool NAME COUNT [FIELDS]: prints a pool at the simulated cloud.
pool() {
  echo "{ name: $1, count: $2, provider: aws, region: eu-central-1, machineType: t3.medium," \
    "image: '136693071363/debian-12-amd64-*', ${3:-} }"
}
at_cloud() { manifest '{ name: aws, type: aws }' "$@"; }

# server NAME: a server of the user, which has a new host key and nothing of Quorate.
server() {
  rm -rf "machines/$1"
  mkdir -p "machines/$1"
  ssh-keygen -q -t ed25519 -N '' -C '' -f "machines/$1/own"
  echo "$1 $(<"machines/$1/own.pub")" >"machines/$1/pin"
}

on_servers() {
  server shop_own_1
  server shop_own_2
  manifest '{ name: rack, type: static }' \
    '{ name: own, provider: rack, hosts: [{ address: 203.0.113.1 }, { address: 203.0.113.2 }] }'
}

# bucket NAME: prints the URL of a bucket in the object store. The bucket `none` does not exist.
bucket() { echo "s3://$1/shop?endpoint=$(<buckets)"; }
