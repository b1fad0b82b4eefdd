# shellcheck shell=bash
# The lab's machines as the host sees them: through libvirt, ssh and their addresses. Sourced.
#
# Never asks quorate: these observations are what quorate's answers are compared with.

# Domains of the cluster that run.
machines() { virsh --quiet list --name | grep "^$CLUSTER-[a-z-]*[0-9]*\$" | sort; }

# Everything on this host that has the cluster's name, running or not, a line each.
cluster_objects() {
  virsh --quiet list --all --name | sed -n "s/^$CLUSTER-/domain &/p"
  virsh --quiet net-list --all --name | sed -n "s/^$CLUSTER-/network &/p"
  virsh --quiet nwfilter-list 2>/dev/null | awk -v name="$CLUSTER-" \
    'index($2, name) == 1 { print "filter", $2 }'
  virsh --quiet vol-list "$CLUSTER" 2>/dev/null | awk -v image="$CLUSTER-image.qcow2" \
    '$1 != image { print "volume", $1 }'
  find "$ROOTS" -mindepth 2 -maxdepth 3 -printf 'root %P\n' 2>/dev/null
  local provider
  for provider in "${PROVIDERS[@]}"; do
    [ -z "$(bridge "$provider")" ] || echo "interface in $provider"
    # A machine's end of a veth pair that stayed on the host: MAC addresses name the network.
    ip -oneline link | grep "ether 52:54:00:$(printf %02x "${NETWORK[$provider]}"):00:" \
      | awk '{ print "cable", $2 }'
  done
  leftover_processes
  return 0
}

# The address of a machine in its provider's network: from the domain of a container, and from the
# notes in the domain of a virtual machine, which gets its address by cloud-init.
public_address() {
  virsh dumpxml "$1" | sed -n -e "s/.*<ip address='\(10\.2[0-9.]*\)'.*/\1/p" \
    -e "s/.*:note name=.address. value=.\([0-9.]*\).*/\1/p" | head -1
}

# The interface of the host in a provider's network.
bridge() {
  ip -oneline -4 address | awk -v net="10.${NETWORK[$1]}.0." \
    'index($4, net) == 1 { print $2; exit }'
}

# on MACHINE COMMAND...: over ssh, as root. Host keys are checked by quorate, not here.
on() {
  local address
  address=$(public_address "$1")
  shift
  [ "$LOGIN" = root ] || set -- sudo "$@"
  ssh -q -F none -i "$KEY" -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o BatchMode=yes \
    -o ConnectTimeout=30 -o ControlMaster=auto -o ControlPath="$LAB/ssh-%h" -o ControlPersist=900 \
    "$LOGIN@$address" "$@"
}

# The address of a machine in the mesh, and the interface that has it: "10.88.0.1 NAME".
mesh_interface() {
  on "$1" ip -oneline -4 address | awk '$4 ~ /^10\.88\./ { sub("/.*", "", $4); print $4, $2; exit }'
}

# Connections are kept open between checks; a machine that was replaced needs a new one.
close_ssh() {
  local socket
  for socket in "$LAB"/ssh-*; do
    [ -S "$socket" ] && ssh -q -O exit -o ControlPath="$socket" lab 2>/dev/null
  done
  return 0
}

# Processes of the cluster's machines, known to libvirt or not: a process cannot leave its control
# group. And processes that libvirt runs for networks.
leftover_processes() {
  pgrep --full "dnsmasq/$CLUSTER-" | sed 's/^/process /'
  grep --no-messages --extended-regexp --files-with-matches \
    "[-/]$CLUSTER(-|\\\\x2d)[a-z]" /proc/[0-9]*/cgroup | sed 's/[^0-9]//g; s/^/process /'
}

# Control groups that machines made for themselves remain when they end; see machine/init.
remove_cgroups() {
  local hierarchy
  for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/*; do
    [ -d "$hierarchy/qlab" ] || continue
    # Not those of another lab, which may use a group that is empty at the moment.
    find "$hierarchy/qlab" -mindepth 1 -depth -path "$hierarchy/qlab/$CLUSTER-*" -type d \
      -exec rmdir {} + 2>/dev/null
    rmdir "$hierarchy/qlab" 2>/dev/null
  done
  return 0
}

# For virtual machines: the image is a volume of a storage pool, as usual with libvirt.
image_pool() {
  virsh --quiet pool-define-as "$CLUSTER" dir --target "$POOL" && virsh --quiet pool-build "$CLUSTER" \
    && cp --reflink=auto "$("$IMAGE")" "$POOL/$CLUSTER-image.qcow2" && virsh --quiet pool-start "$CLUSTER"
}

# on_each COMMAND...: the command succeeds on every machine.
on_each() {
  local machine bad=0
  for machine in $(machines); do
    on "$machine" "$@" || { echo "$machine: no"; bad=1; }
  done
  return "$bad"
}

# The interface of the mesh is the kernel's own, and no agent of ours runs.
mesh_in_kernel() {
  on_each sh -c "'ip -oneline link show type wireguard | grep . && ! pgrep --exact --list-full quorate'"
}
