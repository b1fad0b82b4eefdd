# shellcheck shell=bash
# Part of ci/lab/lanes/addons: the same manifest, with this program. Sourced.

# The other steps rely on `undisturbed`, so it has to notice this.
replaced_pod_noticed() {
  says 'restarted or replaced: default/idle-' undisturbed \
    admin delete pods --selector app=idle --field-selector "spec.nodeName=$(worker_at a)" && within 60 pods_running 5
}

step_takeover() {
  check "the lab notices a pod that is replaced" replaced_pod_noticed
  check "the unchanged manifest restarts no pod and no machine" undisturbed apply
}
