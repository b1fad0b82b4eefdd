# shellcheck shell=bash
# Gives a session two control plane nodes that run. Their stand-ins are enough for credentials, snapshots and the
# steps of a restore, but not for `apply`. Sourced.
on_servers
echo '  mesh: { cidr: 10.88.0.0/24 }' >>shop.yaml
apply
edit 'hosts:' 'roles: [control-plane, worker], hosts:'
echo '  kubernetes: { version: 1.35.2, cni: { name: bridge } }' >>shop.yaml
for machine in machines/*; do
  printf '%s\n' /etc/quorate/owner /var/lib/etcd/member/snap/db /etc/kubernetes/manifests/etcd.yaml >"$machine/files"
  printf 'node %s 1 yes yes\n' etcd control-plane >>"$machine/host"
  touch "$machine/running"
done
mv bin/ssh bin/plain-ssh
install "${0%/*}/control-plane/ssh.sh" bin/ssh

# Starts etcd and the API server with a new CA. Earlier ones can no longer be reached.
new_ca() {
  rm -f api.sock
  mkdir -p pki
  openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256 -out pki/key
  openssl pkey -in pki/key -pubout -out pki/pub
  openssl req -x509 -key pki/key -subj /CN=ca -out pki/crt
  openssl req -new -key pki/key -subj /CN=server | openssl x509 -req -CA pki/crt -CAkey pki/key -set_serial 1 \
    -extfile <(echo subjectAltName=DNS:kubernetes,IP:127.0.0.1) -out pki/server.crt
  start listening python3 "${0%/*}/control-plane/server.py"
}
new_ca
