# Checks that a worker can mount Ceph's volumes. After kubernetes.sh; before mark_prepared.sh.
#
# A worker without the module still joins: it can run OSDs, monitors and pods without such volumes.
modprobe -q rbd 2>/dev/null || [ -d /sys/module/rbd ] || note "Ceph's volumes cannot be mounted here," \
    "because the kernel module rbd is missing: install the distribution's full kernel or its extra modules"
