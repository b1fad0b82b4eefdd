# shellcheck shell=bash
# Part of ci/lab/lanes/addons: the same manifest, with this program. Sourced.

# The other steps rely on `undisturbed`, so it has to notice this.
replaced_pod_noticed() {
  says 'restarted or replaced: default/idle-' undisturbed \
    admin delete pods --selector app=idle --field-selector "spec.nodeName=$(worker_at a)" && within 60 pods_running 5
}

# The unit of HAProxy becomes that of a release without CPU weights, which the next apply replaces.
weight_without_restart() {
  local machine=$CLUSTER-lb-c-1 unit=quorate-balancer.service before
  before=$(on "$machine" systemctl show --property MainPID "$unit") \
    && on "$machine" "sed -i /^CPUWeight=/d /etc/systemd/system/$unit && systemctl daemon-reload && rm /var/lib/quorate/balancer" \
    && apply && says "^$before\$" on "$machine" systemctl show --property MainPID "$unit" \
    && says '=1000$' on "$machine" systemctl show --property CPUWeight "$unit"
}

step_takeover() {
  check "the lab notices a pod that is replaced" replaced_pod_noticed
  check "the unchanged manifest restarts no pod and no machine" undisturbed apply
  check "HAProxy gets its CPU weight without a restart" weight_without_restart
}
