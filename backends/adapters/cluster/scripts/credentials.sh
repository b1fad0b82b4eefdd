# Prints the certificates and keys that lead to the cluster, each on one line as the base64 of its PEM.
# Nothing else leaves the machine's files: the administrator's come from admin.conf, where kubeadm has
# them in this form already.

check_owner
kube=/etc/kubernetes
for file in $kube/admin.conf $kube/pki/etcd/ca.crt $kube/pki/apiserver-etcd-client.crt \
    $kube/pki/apiserver-etcd-client.key; do
    [ -s "$file" ] || fail 75 "it is not a control plane node: $file is missing"
done
sed -n -e 's/^ *certificate-authority-data: */ca /p' -e 's/^ *client-certificate-data: */certificate /p' \
    -e 's/^ *client-key-data: */key /p' $kube/admin.conf
for file in ca:etcd/ca.crt certificate:apiserver-etcd-client.crt key:apiserver-etcd-client.key; do
    echo "etcd-${file%%:*} $(base64 <"$kube/pki/${file#*:}" | tr -d '\n')"
done
# New authorities that are about to replace these.
for file in ca:ca.crt etcd-ca:etcd/ca.crt; do
    next=$kube/pki/next/${file#*:}
    [ ! -s "$next" ] || echo "next-${file%%:*} $(base64 <"$next" | tr -d '\n')"
done
