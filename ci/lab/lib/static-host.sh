# shellcheck shell=bash
# A static host, which quorate prepares but does not create: a container made by hand, on a network
# that no provider has. Sourced.

OWN=own-$CLUSTER
OWN_ADDRESS=10.${NETWORK[d]}.0.17

# static_host_create [IMAGE]
static_host_create() {
  local root=$LAB/own
  static_host_remove
  cp --archive "${1:-$(ci/lab/images/rootfs)}" "$root" || return 1
  echo "$OWN" >"$root/etc/hostname"
  install -m 600 "$KEY.pub" "$root/root/.ssh/authorized_keys"
  ssh-keygen -q -t ed25519 -N '' -f "$root/etc/ssh/ssh_host_ed25519_key"
  virsh --quiet net-create /dev/stdin <<END || return 1
<network>
  <name>$OWN</name><forward mode='open'/>
  <ip address='10.${NETWORK[d]}.0.1' netmask='255.255.255.0'/>
</network>
END
  virsh --quiet create /dev/stdin <<END || return 1
<domain type='lxc'>
  <name>$OWN</name><memory unit='MiB'>1024</memory><os><type>exe</type><init>/sbin/init</init></os>
  <features><privnet/><capabilities policy='allow'/></features>
  <devices>
    <filesystem type='mount'><source dir='$root'/><target dir='/'/></filesystem>
    <interface type='network'>
      <source network='$OWN'/><ip address='$OWN_ADDRESS' family='ipv4' prefix='24'/>
      <route family='ipv4' address='0.0.0.0' prefix='0' gateway='10.${NETWORK[d]}.0.1'/>
    </interface>
    <console type='pty'/>
    <hostdev mode='capabilities' type='misc'><source><char>/dev/net/tun</char></source></hostdev>
  </devices>
</domain>
END
  static_host_answers && static_host_state >"$LAB/own.before"
}

static_host_answers() {
  local end=$((SECONDS + 120))
  while ((SECONDS < end)); do
    on "$OWN" true 2>/dev/null && return 0
    sleep 0.2
  done
  echo "$OWN does not answer at $OWN_ADDRESS"
  return 1
}

# What quorate could leave on it: files, units, interfaces, processes.
static_host_state() {
  on "$OWN" 'processes=$(ps -e -o comm=)
    find /etc /opt /root /srv /usr/local /var/lib -xdev ! -path "/var/lib/systemd/*" | sort
    ls /sys/class/net; echo "$processes" | grep -v -e "^ps$" -e "^sshd$" | sort -u'
}

static_host_unchanged() { diff "$LAB/own.before" <(static_host_state); }

static_host_remove() {
  virsh --quiet destroy "$OWN" 2>/dev/null
  virsh --quiet net-destroy "$OWN" 2>/dev/null
  rm -rf "${LAB:?}"/own{,.before}
}
