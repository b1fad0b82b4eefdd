# Runs an rsync daemon that accepts the volumes of one move. The working directory has the links `volume*` and the file
# `secret`. Arguments: the mesh addresses of the source and of this node. WireGuard encrypts the connection.
#
# Without a chroot, the daemon would rewrite absolute symbolic links.

# A volume can grow while it is copied, and the kubelet evicts pods from a node whose disk is nearly full.
check_space() {
    stat -f -c '%b %f %a' volume*/ | awk '$3 < ($1 - $2 + $3) * 0.12 { exit 1 }' && return
    echo "less than 12% of the disk is free" >&2
    exit 1
}

echo "quorate:$(cat secret)" >users
cat >rsyncd.conf <<END
uid = 0
gid = 0
use chroot = yes
munge symlinks = no
numeric ids = yes
reverse lookup = no
list = no
read only = no
write only = yes
timeout = 120
hosts allow = $1
auth users = quorate
secrets file = $PWD/users
log file = $PWD/errors
END
for volume in volume*; do printf '[%s]\npath = %s\n' "$volume" "$PWD/$volume"; done >>rsyncd.conf

is_listening() {
    [ -n "$(ss -Hltn "sport = :$port")" ]
}

trap 'kill 0' EXIT
check_space
port=7460
while is_listening; do port=$((port + 1)); done
rsync --daemon --no-detach --config="$PWD/rsyncd.conf" --address="$2" --port="$port" &
daemon=$!
until is_listening; do
    kill -0 "$daemon"
    sleep 0.05
done
echo "$port" >port.new
mv port.new port

# Each request of Quorate renews `lock`. The daemon of an abandoned move ends after a day.
while kill -0 "$daemon" && [ -n "$(find lock -mtime -1)" ]; do
    check_space
    sleep 2
done
