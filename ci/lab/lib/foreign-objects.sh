# shellcheck shell=bash
# Domains and networks that do not belong to the cluster but have similar names: made before the
# cluster, and compared after it. Sourced.

FOREIGN_DOMAIN=$CLUSTER-a-30
FOREIGN_NETWORK=$CLUSTER-network-a-labour
FOREIGN_NUMBER=$((${NETWORK[c]} + 1))

# They never run: quorate must leave them alone.
foreign_create() {
  mkdir -p "$ROOTS/a/$FOREIGN_DOMAIN"
  echo 'not yours' >"$ROOTS/a/$FOREIGN_DOMAIN/keep"
  virsh --quiet define /dev/stdin <<END || return 1
<domain type='lxc'>
  <name>$FOREIGN_DOMAIN</name><memory unit='MiB'>64</memory><os><type>exe</type><init>/bin/true</init></os>
  <devices>
    <filesystem type='mount'><source dir='$ROOTS/a/$FOREIGN_DOMAIN'/><target dir='/'/></filesystem>
  </devices>
</domain>
END
  virsh --quiet net-define /dev/stdin <<END || return 1
<network>
  <name>$FOREIGN_NETWORK</name><ip address='10.$FOREIGN_NUMBER.0.1' netmask='255.255.255.0'/>
</network>
END
  foreign_state >"$LAB/foreign"
}

foreign_state() {
  virsh dumpxml "$FOREIGN_DOMAIN" && virsh net-dumpxml "$FOREIGN_NETWORK" \
    && cat "$ROOTS/a/$FOREIGN_DOMAIN/keep"
}

foreign_unchanged() { diff "$LAB/foreign" <(foreign_state); }

# What still has the cluster's name, apart from the foreign objects.
leftovers() {
  cluster_objects | grep --invert-match --line-regexp --fixed-strings \
    -e "domain $FOREIGN_DOMAIN" -e "network $FOREIGN_NETWORK" -e "root a/$FOREIGN_DOMAIN" \
    -e "root a/$FOREIGN_DOMAIN/keep"
}

nothing_left() {
  local left tries
  # A process that was told to end may need a moment.
  for ((tries = 0; tries < 150; tries++)); do
    left=$(leftovers) || return 0
    sleep 0.2
  done
  printf 'left over: %s\n' "$left"
  return 1
}

# Removes everything of the lab, whatever made it: at the beginning and at the end of a lane.
clean_up() {
  local name pids=()
  close_ssh
  static_host_remove
  for name in $(virsh --quiet list --all --name | grep "^$CLUSTER-"); do
    # A kept cluster may be frozen, and frozen processes do not end.
    virsh --quiet resume "$name" 2>/dev/null
    # Killed first: a container that is asked to end takes seconds. A container's domain id is a process
    # id; a virtual machine's is not.
    [ "$LIBVIRT_DEFAULT_URI" != lxc:/// ] \
      || pkill -KILL --parent "$(virsh --quiet domid "$name")" 2>/dev/null
    { virsh --quiet destroy "$name"; virsh --quiet undefine "$name"; } 2>/dev/null &
    pids+=($!)
  done
  [ "${#pids[@]}" = 0 ] || wait "${pids[@]}"
  for name in $(virsh --quiet net-list --all --name | grep "^$CLUSTER-"); do
    virsh --quiet net-destroy "$name" 2>/dev/null
    virsh --quiet net-undefine "$name" 2>/dev/null
  done
  for name in $(virsh --quiet nwfilter-list 2>/dev/null | awk '{ print $2 }' \
    | grep "^$CLUSTER-"); do
    virsh --quiet nwfilter-undefine "$name"
  done
  if virsh --quiet pool-info "$CLUSTER" >/dev/null 2>&1; then
    virsh --quiet pool-destroy "$CLUSTER" 2>/dev/null
    virsh --quiet pool-undefine "$CLUSTER" && rm -rf "${POOL:?}"
  fi
  ci/lab/tools/firewall down
  remove_cgroups
  umount "$ROOTS"/* 2>/dev/null
  rm -rf "${ROOTS:?}" "${STATE:?}"
}
