# shellcheck shell=bash disable=SC2034
# `quorate providers test --create` at the lab's providers. Sourced; before the cluster exists, whose networks it uses.

account_test=("providers" test "$LAB/machines.yaml" --state "$STATE" --create --yes --report "$LAB/account.json")

# What libvirt has of tests. Their clusters have random names.
account_objects() { { virsh --quiet list --all --name; virsh --quiet net-list --all --name; } | grep '^test-[0-9a-f]\{8\}-'; }
account_is_clean() { ! account_objects && [ ! -e "$STATE/providers-test/cleanup.log" ]; }
account_is_empty() { ! account_objects; }
account_has_machine() { virsh --quiet list --name | grep '^test-'; }

# libvirt 9 sometimes loses the connection to a container's controller, and then shows it as running after its end.
end_unnoticed() {
  local name
  for name in $(account_has_machine); do
    tail -n 2 "/var/log/libvirt/lxc/$name.log" | grep --quiet 'libvirtd is not connected' && virsh --quiet destroy "$name"
  done
}

# A container cannot reboot: libvirt ends it and starts another, and leaves it off if that start fails. This starts one
# such machine, and says so. A test that switches its machines off still fails, at the second one.
finish_one_reboot() {
  local off before=
  : >"$LAB/reboot.log"
  while sleep 20; do
    end_unnoticed
    # A machine that is being created or deleted has no autostart.
    off=$(virsh --quiet list --name --inactive --autostart | grep --max-count 1 '^test-')
    [ -z "$off" ] || [ "$off" != "$before" ] || break
    before=$off
  done
  { echo "libvirt had left $off off" && tail -n 3 "/var/log/libvirt/lxc/$off.log"; virsh start "$off"; } >"$LAB/reboot.log" 2>&1
}

# account_tested CHECK...: the test passes, with these checks among others, and leaves nothing.
account_tested() {
  local name code=0 watcher
  finish_one_reboot 9>&- &
  watcher=$!
  "$QUORATE" "${account_test[@]}" || code=$?
  kill "$watcher" 2>/dev/null
  wait "$watcher" 2>/dev/null
  [ ! -s "$LAB/reboot.log" ] || { cat "$LAB/reboot.log"; note=$(head -n 1 "$LAB/reboot.log"); }
  [ "$code" = 0 ] && account_is_clean || return
  for name; do grep --quiet "\"check\": \"$name\"" "$LAB/account.json" || { echo "no check $name"; return 1; }; done
}

# Its machines are deleted after SIGKILL, too.
account_test_killed() {
  local pid
  "$QUORATE" "${account_test[@]}" 9>&- &
  pid=$!
  within 60 account_has_machine
  kill -KILL "$pid" || return
  wait "$pid" 2>/dev/null
  within 90 account_is_empty && within 30 grep Destroyed "$STATE/providers-test/cleanup.log"
}
