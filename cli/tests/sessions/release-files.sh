#!/usr/bin/env bash
# Advice on the local files that a manifest names.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

at_cloud "$(pool a 1 'roles: [control-plane, worker]')" \
  'kubernetes: { version: 1.35.2, packages: { directory: release }, cni: { name: cilium, manifest: cni.yaml } }'
refused "put the release's binaries there" quorate apply shop.yaml --agent key.pub
mkdir -p release/bin
grep -o 'bin/kube[a-z]*' <<<"$message" | (cd release && xargs touch)
refused 'objects of a release' "${last[@]}"
[[ $message != *packages.directory* ]]
cat >cni.yaml <<END
apiVersion: v1
kind: ConfigMap
metadata: { name: cilium-config, namespace: kube-system }
data: { ipam: kubernetes }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: cilium, namespace: kube-system }
spec: { template: { spec: { containers: [{ name: cilium-agent, image: cilium }] } } }
END
# The question comes after all checks.
refused 'Cannot ask for confirmation' "${last[@]}"
