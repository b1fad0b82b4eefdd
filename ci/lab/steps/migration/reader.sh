# shellcheck shell=bash disable=SC2034,SC2154
# The directory and the shell of a user who follows the migration guide. Sourced by ci/lab/lanes/migration.

readonly READER=$LAB/migration PAGE=docs/guides/migration.md SHOP=$PWD/ci/lab/workloads/migration
RACK_HOSTS=(11)
readonly OLD_NODE=$CLUSTER-rack-11 OLD_ADDRESS=$RACK.11

# remember NAME=VALUE...: exports the variables, also for steps that run later from another shell.
remember() {
  export "${@?}"
  printf 'export %q\n' "$@" >>"$READER/lane.env"
}

reader_create() {
  rm -rf "$READER" && mkdir -p "$READER"/{app,load} && : >"$LAB/hosts" && start_agent || return
  {
    cat "$LAB/clouds.env"
    declare -p API ZONE packages rootfs
    echo "QUORATE=\${QUORATE:-${QUORATE@Q}}"
  } >"$READER/lane.env"
  remember "SSH_AUTH_SOCK=$SSH_AUTH_SOCK" "QUORATE_RELEASE_FILES=$ARCHIVES" "OLD_INGRESS=$OLD_ADDRESS" "OLD_DATABASE=$OLD_ADDRESS" \
    "PGPASSWORD=$(openssl rand -hex 16)" PGUSER=postgres PGPORT=30432 PGSSLMODE=require PYTHONDONTWRITEBYTECODE=1
  printf %s "$PGPASSWORD" >"$READER/app/password"
  reader_update
}

# The reader confirms each question, and repeats a command that was killed.
reader_update() {
  cp -r "$SHOP/." "$READER/app/" && cp -r docs/guides/migration "$READER/" || return
  mv "$READER"/migration/postgres{,.guide} && cp ci/lab/steps/migration/kill-hook "$READER/migration/postgres" || return
  rm -f "$READER/kill-at"
  cat >"$READER/.profile" <<END
export HOME=$LAB/home PATH=$packages/bin:/usr/lib/postgresql/$(postgres_version | cut -d . -f 1)/bin:\$PATH no_proxy='*'
run_quorate() ( echo \$BASHPID >quorate.pid; exec "$(realpath "$QUORATE")" "\$@" )
quorate() {
  local code
  case "\$*" in apply* | 'traffic shift'* | 'traffic switchover'*) set -- "\$@" --yes ;; esac
  until run_quorate "\$@"; do
    code=\$?
    [ \$code = 137 ] || return \$code
    echo 'lab: quorate was killed'
  done
}
mount --bind $LAB/hosts /etc/hosts
END
}

# as_reader COMMANDS: the transcript has the same clock as the logs of the load.
as_reader() {
  local line
  (cd "$READER" && unshare --mount bash -euo pipefail -c ". ./.profile
$1" </dev/null 9>&-) 2>&1 | while IFS= read -r line || [ -n "$line" ]; do
    echo "$EPOCHREALTIME $line" >&3
    printf '%s\n' "$line"
  done 3>>"$READER/transcript" | tee "$READER/output"
}

# shellcheck source=ci/lab/lib/guides.sh
. ci/lab/lib/guides.sh

# guide TEXT: runs the block that contains the text.
guide() {
  local commands
  commands=$(block "$1") && as_reader "$commands"
}

# Opens the reader's shell, which also takes commands from stdin.
step_shell() { (cd "$READER" && unshare --mount bash -c '. ./.profile; export -f quorate run_quorate; exec bash'); }
