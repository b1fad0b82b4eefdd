# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/starter: what machines otherwise find in the internet, served on this host. Sourced after
# ci/lab/lib/vendor.sh.
#
#   mirror.lab.test:8080    the distribution's packages, at an address that machines reach
#   packages.lab.test:8081  Kubernetes' packages, signed; on loopback, so only through the proxy
#   registry.lab.test:5443  Debian's docker-registry, with TLS; on loopback, too
#   proxy.lab.test:3128     tinyproxy, which refuses all other names
#
# A resolver takes the place of the one that libvirt runs. It asks no other.

SERVED=$LAB/served
# This host, for machines. It is in none of their networks.
HOST=10.${NETWORK[a]}.255.1
# A name that only that resolver knows, and its address.
readonly KNOWN=known.lab.test KNOWN_AT=192.0.2.77

# in_lab COMMAND...: runs a program for which the names of the lab are on loopback, and that uses no proxy.
in_lab() {
  # shellcheck disable=SC2016 # the inner shell expands it
  exec env no_proxy='*' NO_PROXY='*' unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' \
    "$SERVED/hosts" "$@"
}

# serve NAME COMMAND...: until the lane ends.
serve() {
  in_lab "${@:2}" >"$SERVED/$1.log" 2>&1 9>&- &
  BACKGROUND+=($!)
}

fingerprint_of() { gpg --homedir "$1" --quiet --no-auto-check-trustdb --with-colons --list-keys | awk -F : '$1 == "fpr" { print $10; exit }'; }

# Packages as the Kubernetes project lays them out. The same ones are below `expired`, with a key that has ended.
kubernetes_repositories() {
  local name version long_ago=(--faked-system-time "$(date --date '2 years ago' +%s)")
  version=$(tr -d v <"$packages/version")
  local current=$SERVED/www/current/v${version%.*}/deb expired=$SERVED/www/expired/v${version%.*}/deb
  mkdir -p "$current" "$expired" "$SERVED"/trees/{kubeadm,kubelet,kubectl,cri-tools}/usr/bin \
    "$SERVED/trees/kubernetes-cni/opt/cni/bin"
  for name in "$packages"/bin/*; do
    name=${name##*/}
    cp "$packages/bin/$name" "$SERVED/trees/${name/crictl/cri-tools}/usr/bin/"
  done
  cp "$packages"/cni/* "$SERVED/trees/kubernetes-cni/opt/cni/bin/"
  for name in "$SERVED"/trees/*; do package "${name##*/}" "$version-1.1" "$name" "$current" || return; done
  rm -r "$SERVED/trees"
  ln "$current"/*.deb "$expired"
  new_key "$SERVED/current" && sign_repository "$current" "$SERVED/current" \
    && new_key "$SERVED/expired" "${long_ago[@]}" && sign_repository "$expired" "$SERVED/expired" "${long_ago[@]}"
}

registry_with_images() {
  local image name
  cat >"$SERVED/registry.yaml" <<END
version: 0.1
storage: { filesystem: { rootdirectory: $SERVED/registry } }
http:
  addr: 127.0.0.1:5443
  tls: { certificate: $beside/registry.crt, key: $beside/registry.key }
END
  serve registry docker-registry serve "$SERVED/registry.yaml"
  within 30 socat /dev/null TCP:127.0.0.1:5443 || return
  for image in "$packages"/images/*.tar "$(ci/lab/images/addons)"/images/*.tar; do
    name=$(tar --extract --to-stdout --file "$image" manifest.json | sed 's/.*"RepoTags":\["\([^"]*\)".*/\1/')
    # The registry mirrors Docker Hub, and has all other images in the manifest's `imageRepository`.
    case $name in
      docker.io/*) name=${name#docker.io/} ;;
      *) name=k8s/${name##*/} ;;
    esac
    (in_lab skopeo copy --quiet --dest-tls-verify=false --dest-compress-level 1 --dest-compress-format gzip \
      "docker-archive:$image" "docker://registry.lab.test:5443/$name") || return
  done
}

start_mirrors() {
  ci/packages docker-registry skopeo tinyproxy-bin gnupg apt-utils || return
  rm -rf "$SERVED" && mkdir "$SERVED"
  echo '127.0.0.1 localhost packages.lab.test registry.lab.test' >"$SERVED/hosts"
  ip address replace "$HOST/32" dev lo
  kubernetes_repositories && registry_with_images || return
  serve mirror python3 -m http.server --bind "$HOST" --directory "$beside/www" 8080
  serve packages python3 -m http.server --bind 127.0.0.1 --directory "$SERVED/www" 8081
  echo '^(packages|registry)\.lab\.test$' >"$SERVED/allowed"
  printf '%s\n' 'Port 3128' "Listen $HOST" "Filter \"$SERVED/allowed\"" 'FilterType ere' 'FilterDefaultDeny Yes' \
    >"$SERVED/proxy.conf"
  serve proxy tinyproxy -d -c "$SERVED/proxy.conf"
  serve resolver dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv --no-hosts \
    --bind-interfaces --listen-address "$HOST" --local /#/ --host-record "mirror.lab.test,proxy.lab.test,$HOST" \
    --host-record "$KNOWN,$KNOWN_AT"
  # The table is that of ci/lab/tools/firewall, and goes with it.
  nft --file - <<END
table inet $CLUSTER {
  chain names {
    type nat hook prerouting priority -101;
    ip daddr 10.${NETWORK[a]}.0.1 meta l4proto { tcp, udp } th dport 53 dnat ip to $HOST
  }
}
END
}

stop_mirrors() {
  ip address delete "$HOST/32" dev lo 2>/dev/null
  rm -rf "$SERVED"/{registry,www}
}
