# The part of the backup script for control plane nodes; after restic.sh. A recovery needs the objects that belong to
# the volumes, so etcd is backed up on the same schedule, with a password that worker nodes do not have.

pki=/etc/kubernetes/pki
etcd_copy=$backup_home/etcd

admin_api() {
    kubectl --kubeconfig /etc/kubernetes/admin.conf --cache-dir "$var/kubectl-cache" --request-timeout 60s "$@"
}

is_control_plane() {
    [ -s "$backup_home/etcd-password" ] && [ -s /etc/kubernetes/admin.conf ]
}

# By default, a kubelet can read only the volumes of its current pods.
allow_nodes_to_read_volumes() {
    admin_api apply --server-side --force-conflicts --validate=false --filename - >/dev/null <<END
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "quorate:volume-backups"}
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "quorate:volume-backups"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "quorate:volume-backups"}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:nodes"}]
END
}

# Prints the first Ready control plane node, which backs up etcd.
etcd_backup_node() {
    admin_api get --raw '/api/v1/nodes?labelSelector=node-role.kubernetes.io/control-plane' >"$scratch/nodes"
    jq -r '[.items[] | select(any(.status.conditions[]?; .type == "Ready" and .status == "True")) | .metadata.name]
        | min // ""' "$scratch/nodes"
}

# etcd_request PATH BODY OPTION...: calls the local etcd member.
etcd_request() {
    url=https://127.0.0.1:2379/v3/$1 body=$2
    shift 2
    curl -fsS --noproxy '*' --cacert "$pki/etcd/ca.crt" --cert "$pki/apiserver-etcd-client.crt" \
        --key "$pki/apiserver-etcd-client.key" -d "$body" "$@" "$url"
}

# save_etcd FILE: saves a snapshot, and verifies the checksum at its end.
save_etcd() {
    status=$(etcd_request maintenance/status '{}' --max-time 10)
    # etcd needs the size of its database to defragment it.
    require_space "$backup_home" $((2 * $(field "$status" dbSize)))
    etcd_request maintenance/snapshot '{}' -N --limit-rate 20M --speed-time 60 | jq -r '.result.blob // empty' | base64 -d >"$1"
    [ "$(head -c -32 "$1" | sha256)" = "$(tail -c 32 "$1" | od -An -v -tx1 | tr -d ' \n')" ] ||
        fail 65 "the etcd snapshot is incomplete"
}

back_up_etcd() {
    open_for_backup etcd
    started=$(date +%s)
    # A linearizable read fails on a member that is cut off, whose data may be old.
    response=$(etcd_request kv/range '{"key": "Lw=="}' --max-time 10)
    name=$cluster-$(date -u +%Y%m%dT%H%M%S%3N)Z-r$(printf %s "$response" | jq -r .header.revision).db
    rm -rf "$etcd_copy"
    mkdir -p "$etcd_copy/pki/etcd"
    save_etcd "$etcd_copy/snapshot.db"
    for file in ca.crt ca.key etcd/ca.crt etcd/ca.key front-proxy-ca.crt front-proxy-ca.key sa.key sa.pub; do
        cp "$pki/$file" "$etcd_copy/pki/$file"
    done
    [ ! -e /etc/kubernetes/quorate/encryption.yaml ] || cp /etc/kubernetes/quorate/encryption.yaml "$etcd_copy/pki/"
    copy_directory "$cluster_uid" "$etcd_copy"
    rm -rf "$etcd_copy"
    complete_snapshot "name=$name"
    echo "{\"time\": $started}" | write_file "$record.json"
    expire_snapshots "$cluster_uid" "$record.pruned"
}
