# shellcheck shell=bash disable=SC2034
# Names, paths and networks of the lab, for all its scripts. Sourced in the root of the tree.
#
# Everything the lab makes carries the prefix `qlab` or belongs to the cluster `qlab` of its
# manifest, so that it can be found and taken away again, and nothing else with it. A second lab on
# one host, from another checkout, takes another name and other networks:
# `LAB_NAME=other LAB_NETWORK=221 ci/lab/lanes/machines`.

# Checks read what programs print, so it is in one language.
export LC_ALL=C.UTF-8
# Scratch and cache; `rm -rf` of it is safe while no lab runs.
LAB=$(realpath --canonicalize-missing target/lab)
# Releases of Kubernetes; several checkouts may share one folder.
KUBERNETES_CACHE=$(realpath --canonicalize-missing "${LAB_KUBERNETES:-$LAB/kubernetes}")
PROGRAMS=$KUBERNETES_CACHE/programs
# Releases in the image of the cluster's machines. It begins with the first one.
export KUBERNETES=${KUBERNETES:-1.35}
# Its pod network: bridge, which is quorate's own, flannel or cilium.
export CNI=${CNI:-bridge}
# The variant of the machines' root file system: see ci/lab/images/rootfs.
VARIANT=${VARIANT:-machine}
# The manifest: a file in ci/lab/manifests.
export MANIFEST=${MANIFEST:-machines}
# Root file systems of machines, by provider.
ROOTS=$LAB/roots
# The state directory of the cluster.
STATE=$LAB/state
# The ssh key for all machines.
KEY=$LAB/key
# The cluster and its providers' networks: the third number of 10.N.0.0/24.
CLUSTER=${LAB_NAME:-qlab}
# Disks of virtual machines, where QEMU's own user may read; the pool is called as the cluster.
POOL=/var/lib/libvirt/images/$CLUSTER
declare -A NETWORK=([a]=${LAB_NETWORK:-211})
NETWORK+=([b]=$((NETWORK[a] + 1)) [c]=$((NETWORK[a] + 2)) [d]=$((NETWORK[a] + 5)))
PROVIDERS=(a b c)
case $MANIFEST in
  cluster | storage | operators | volumes) PROVIDERS+=(d) ;;
  virtual) PROVIDERS=(a b) ;;
  starter) PROVIDERS=(a) ;;
esac
MESH_PORT=51820

# Containers or virtual machines, and who logs in to them.
export LIBVIRT_DEFAULT_URI=${LIBVIRT_DEFAULT_URI:-lxc:///}
LOGIN=${LOGIN:-root}
