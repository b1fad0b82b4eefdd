#!/usr/bin/env bash
# SIGHUP and a closed output let the running steps of `apply` finish, and `nohup` ignores SIGHUP.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

# The file `hold` delays the jobs that change a machine.
# shellcheck disable=SC2016
edit 'if [ -n "${Q_LINKS' 'while [ -n "${Q_PRINT:-}" ] && [ -e ~/hold ]; do touch ~/held; sleep 0.02; done
if [ -n "${Q_LINKS' bin/ssh
# Each job gets a process group, as in a terminal.
set -m

# held OUTPUT COMMAND...: starts an apply through this command, and waits until it changes a machine.
held() {
  rm -rf .quorate held
  on_servers
  touch hold
  "${@:2}" quorate -v apply shop.yaml --yes --agent key.pub >"$1" 2>&1 &
  while_it_runs test -e held
}

ends_with() {
  local code=0
  rm hold
  finish $! || code=$?
  [ "$code" = "$1" ]
}

held server.log env --default-signal=HUP
kill -HUP -- -$!
await 'running steps finish'
kill -HUP -- -$!
ends_with 130
grep -F 'running steps have finished and are recorded' server.log
cat machines/*/host

held server.log nohup
kill -HUP -- -$!
ends_with 0

mkfifo pipe
cat pipe >/dev/null &
reader=$!
held pipe env
kill $reader
finish $reader || true
ends_with 141
says Cancelled quorate state show --state .quorate/shop --json
