# shellcheck shell=bash
# The user's add-ons: files and a Helm chart are applied in order, waited for, and never deleted by surprise. Sourced.

OWN_SECRET=only-in-the-cluster

own() { admin --namespace own "$@"; }

own_revisions() {
  own get secrets --selector owner=helm --output 'jsonpath={.items[*].metadata.labels.status}'
}

# own_pod RESTART_POLICY SCRIPT: the spec of a pod.
own_pod() {
  echo "{restartPolicy: $1, terminationGracePeriodSeconds: 1, volumes: [{name: s, secret: {secretName: login, defaultMode: 0440}}]," \
    "containers: [{name: c, image: '$BUSYBOX', command: [sh, -c, '$2']}]}"
}

own_files() {
  mkdir -p "$LAB/own/base" "$LAB/own/chart/templates"
  echo '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "old"}}' >"$LAB/own/base/old.json"
  cat >"$LAB/own/base/all.yaml" <<END
apiVersion: own.example.com/v1
kind: Note
metadata: {name: first}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: notes.own.example.com}
spec:
  group: own.example.com
  scope: Namespaced
  names: {kind: Note, plural: notes}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {password: $OWN_SECRET}
---
apiVersion: batch/v1
kind: Job
metadata: {name: seed}
spec: {template: {spec: $(own_pod Never 'sleep 3')}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: brief}
spec: {ttlSecondsAfterFinished: 0, template: {spec: $(own_pod Never 'exit 0')}}
END
}

own_chart() {
  printf 'apiVersion: v2\nname: site\nversion: 1.0.0\n' >"$LAB/own/chart/Chart.yaml"
  cat >"$LAB/own/chart/templates/all.yaml" <<END
apiVersion: apps/v1
kind: Deployment
metadata:
  name: site
  annotations: {seeded: '{{ dig "status" "succeeded" 0 (lookup "batch/v1" "Job" "own" "seed") }}', token: '{{ .Values.token }}'}
spec:
  selector: {matchLabels: {app: site}}
  template: {metadata: {labels: {app: site}}, spec: $(own_pod Always 'sleep 9999')}
{{- range .Values.extras }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: '{{ . }}'}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: '{{ . }}'}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
{{- end }}
{{- if .Values.migrate }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: pre-upgrade}}
spec: {template: {spec: $(own_pod Never 'sleep 16')}}
{{- end }}
END
}

own_installed() {
  own_files && own_chart && edit_manifest '.spec.addons = [{name: "base", namespace: "own", files: ["own/base"]},
    {name: "site", namespace: "own", chart: {path: "own/chart"}, values: {extras: ["a", "b"], token: "'$OWN_SECRET'"}}]' \
    && says 'addon.site' plan && undisturbed apply && own get note first \
    && says '^1 1$' own get deployment site --output 'jsonpath={.metadata.annotations.seeded} {.status.readyReplicas}' \
    && says '^deployed$' own_revisions && nothing_to_do
}

own_objects_stay() {
  rm "$LAB/own/base/old.json" && edit_manifest '.spec.addons[1].values.extras = ["b"]' \
    && says 'ConfigMap own/old' plan && says 'PersistentVolumeClaim own/a' apply && own get configmap/old configmap/a pvc/a
}

own_pruned() {
  edit_manifest '.spec.addons[1] |= (.prune = true | .values.extras = [])' && apply \
    && own get pvc b && says NotFound own get configmap b
}

own_refused() {
  printf 'apiVersion: v1\nkind: Secret\nmetadata: {name: wrong}\nstringData: {password: [%s]}\n' "$OWN_SECRET" >"$LAB/own/base/wrong.yaml"
  local code=0
  apply >"$LAB/own/refused.log" 2>&1 || code=$?
  rm "$LAB/own/base/wrong.yaml"
  cat "$LAB/own/refused.log"
  [ "$code" != 0 ] && grep 'Secret wrong' "$LAB/own/refused.log" && says 'addon.base' plan && apply
}

own_interrupted() {
  edit_manifest '.spec.addons[1].values.migrate = true' || return
  "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes &
  local applying=$! helm
  within 60 own get job migrate
  helm=$(pgrep --parent "$applying" --exact helm)
  kill -KILL "$applying" "$helm"
  wait "$applying"
  says 'pending-upgrade$' own_revisions && apply && says 'failed deployed$' own_revisions
}

# Without its label, the release is like one that the user has installed.
own_adopted() {
  local before
  before=$(own_revisions)
  own label secrets --selector owner=helm quorate.dev/revision- && edit_manifest '.spec.addons[1].values.migrate = false' \
    && says 'adopt: true' apply && says "^$before\$" own_revisions \
    && edit_manifest '.spec.addons[1].adopt = true' && apply \
    && edit_manifest '.spec.addons[1] |= del(.adopt, .values.migrate)' && apply
}

own_secret_is_not_stored() {
  grep --recursive --files-with-matches "$OWN_SECRET" "$STATE"* "$LAB/own/refused.log"
  [ $? = 1 ]
}

own_removed() {
  edit_manifest 'del(.spec.addons)' && says 'site' plan && undisturbed apply && own get deployment site
}

own_deleted() {
  edit_manifest 'del(.spec.addons)' && admin --namespace kube-system delete --ignore-not-found \
    configmap/quorate-addon-{base,site} crd/notes.own.example.com namespace/own
}

step_addons() {
  if check "files and a chart are installed in order, and are ready when apply ends" own_installed; then
    check "objects that leave a file or a chart stay" own_objects_stay
    check "prune deletes a ConfigMap and keeps a claim" own_pruned
    check "a refused object is named, and the earlier files are applied again" own_refused
    check "an apply that is killed during a hook is continued" own_interrupted
    check "a release of the user is taken over only with adopt" own_adopted
    check "no secret of an add-on is in the state or in an error" own_secret_is_not_stored
    check "add-ons that leave the manifest stay" own_removed
  fi
  check "the user deletes the add-ons" own_deleted
}
