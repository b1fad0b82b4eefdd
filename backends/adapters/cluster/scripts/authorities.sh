# Prints the keys and certificates by which a cluster is known to its users and pods, each on one line
# as the base64 of its PEM. kubeadm makes all others from them. Q_FILES: their paths; Q_NEWEST: `yes` for new
# authorities that are about to replace the others, if there are any.

check_owner
pki=/etc/kubernetes/pki
[ "$Q_NEWEST" != yes ] || [ ! -d $pki/next ] || pki=$pki/next
for file in $Q_FILES; do
    [ -s "$pki/$file" ] || fail 75 "it is not a control plane node: $pki/$file is missing"
    echo "$file $(base64 <"$pki/$file" | tr -d '\n')"
done
