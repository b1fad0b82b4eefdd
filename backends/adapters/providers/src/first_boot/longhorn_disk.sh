# shellcheck shell=sh
# longhorn_disk BYTES FOLDER FSTAB: at the first boot, mounts the empty disk of this size at Longhorn's folder.
# Vendors do not say what the kernel calls a disk, and may attach it some seconds after the start.
set -eu
for _ in $(seq 30); do
  for disk in $(lsblk -bdnpo NAME,TYPE,SIZE | awk -v size="$1" '$2 == "disk" && $3 == size { print $1 }'); do
    signatures=$(wipefs --no-act "$disk")
    [ -z "$signatures" ] || continue
    mkfs.ext4 -q -m 0 -L longhorn "$disk"
    mkdir -p "$2"
    echo "LABEL=longhorn $2 ext4 defaults,nofail 0 2" >>"$3"
    mount "$disk" "$2"
    exit
  done
  sleep 2
done
echo "there is no empty disk of $1 bytes for Longhorn" >&2
exit 1
