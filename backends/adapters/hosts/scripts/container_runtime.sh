# Configures containerd for kubelet and imports images. Part of other scripts; after
# kubernetes_release.sh. Q_REGISTRY: the registry of Kubernetes' own images; empty: kubeadm's default.
# Q_CONTAINERD_REQUIRED: the oldest containerd with which kubelet starts; empty: any.
# Q_CONTAINERD_TESTED: the oldest tested version of each series, in order.

# is_older A B: whether version A is older than version B.
is_older() {
    [ "$1" != "$2" ] && [ "$(printf '%s\n' "$1" "$2" | sort -V | head -n 1)" = "$1" ]
}

# Checks that containerd is new enough for the release of Kubernetes.
check_containerd() {
    found=$(containerd --version | grep -Eo '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1)
    [ -n "$found" ] || return 0
    way_out="install a newer one there, such as Docker's package containerd.io, or use another image"
    [ -z "$Q_CONTAINERD_REQUIRED" ] || ! is_older "$found" "$Q_CONTAINERD_REQUIRED" ||
        fail 65 "the machine has containerd $found, and Kubernetes $Q_KUBERNETES needs" \
            "$Q_CONTAINERD_REQUIRED or newer: $way_out"
    for tested in $Q_CONTAINERD_TESTED; do
        # The first one that is not of an older series.
        ! is_older "${tested%.*}" "${found%.*}" || continue
        ! is_older "$found" "$tested" ||
            note "the machine has containerd $found, and Kubernetes $Q_KUBERNETES is tested with" \
                "$tested or newer: $way_out"
        break
    done
}

# is_suitable FILE: whether a configuration, as containerd prints it, is right: the same cgroup driver
# as kubelet, the directory of the CNI plugins, and the pause image of this release.
is_suitable() {
    grep -q 'SystemdCgroup = true' "$1" && ! grep -q 'SystemdCgroup = false' "$1" &&
        grep -Eq "sandbox(_image)? = [\"']${pause}[\"']" "$1" &&
        grep -Eq "bin_dirs? = .*/opt/cni/bin" "$1" &&
        ! grep -Eq "^disabled_plugins = .*[\"'.]cri[\"']" "$1"
}

# corrected_config FILE: prints a corrected configuration. The directory of the CNI plugins is changed
# only in their own section, because image verifiers have a `bin_dir`, too, whose programs run before
# each pull. containerd 2.1 has a list instead, beside which the old setting has to be empty. Early releases of
# 2.0 and 2.1 print no line for the cgroup driver (containerd/containerd#12101).
corrected_config() {
    plugins="\"/opt/cni/bin\""
    ! grep -q 'bin_dirs =' "$1" || plugins="''"
    driver='s/SystemdCgroup = false/SystemdCgroup = true/'
    grep -q SystemdCgroup "$1" || driver='s/^\( *\)\[.*\.runc\.options\]$/&\n\1  SystemdCgroup = true/'
    sed -e "$driver" \
        -e "s|^\( *sandbox_image = \).*|\1\"$pause\"|" \
        -e "s|^\( *sandbox = \).*|\1'$pause'|" \
        -e "/\.cni\]\$/,/^ *\[/ {
            s|^\( *bin_dir = \).*|\1$plugins|
            s|^\( *bin_dirs = \).*|\1['/opt/cni/bin']|
        }" \
        -e 's/^disabled_plugins = .*/disabled_plugins = []/' "$1"
}

# Prints containerd's current configuration. Before 2.0 `config dump` fails without a file, and
# Ubuntu's package has none.
containerd_settings() {
    if [ -e "$containerd_config" ]; then containerd config dump; else containerd config default; fi
}

configure_containerd() {
    pause=$("$release/bin/kubeadm" config images list --kubernetes-version "v$Q_KUBERNETES" \
        ${Q_REGISTRY:+"--image-repository=$Q_REGISTRY"} 2>/dev/null | grep '/pause:' | head -n 1)
    [ -n "$pause" ] || fail 1 "kubeadm does not print the name of the pause image"
    seen=$var/containerd.seen
    containerd_settings >"$seen" || fail 65 "containerd rejects $containerd_config"
    # Marked before the file is written, so that an interrupted run restarts containerd later.
    restart=$var/containerd.restart
    if ! is_suitable "$seen"; then
        # All other settings stay. If the part for Kubernetes is disabled, start from the defaults.
        grep -Eq 'sandbox(_image)? =' "$seen" || containerd config default >"$seen"
        mkdir -p "${containerd_config%/*}"
        corrected_config "$seen" >"$containerd_config.new"
        if [ ! -e "$var/containerd.before" ]; then
            # An empty file means that there was none.
            cat "$containerd_config" 2>/dev/null | write_file "$var/containerd.before"
        fi
        : >"$restart"
        mv -f "$containerd_config.new" "$containerd_config"
        # containerd reads only its usual path, so check the file there.
        if ! containerd config dump >"$seen" || ! is_suitable "$seen"; then
            restore_containerd
            rm -f "$restart"
            fail 65 "$(containerd --version) has settings that Quorate does not recognize: $(grep -En \
                'SystemdCgroup|sandbox(_image)? =|bin_dirs? =|^disabled_plugins' "$seen")"
        fi
    fi
    rm -f "$seen"
    enable_at_boot containerd.service
    if [ -e "$restart" ] || ! systemctl -q is-active containerd.service; then
        systemctl restart containerd.service || {
            journalctl -q --no-pager -o cat -n 10 -u containerd.service >&2 || true
            fail 1 "containerd does not start"
        }
        rm -f "$restart"
    fi
}

ctr_images() {
    ctr --namespace k8s.io images "$@"
}

# Names of the images in an archive, as `docker save` writes them.
image_names() {
    tar -xOf "$1" manifest.json 2>/dev/null | tr -d ' \n' | grep -o '"RepoTags":\[[^]]*\]' |
        sed 's/.*\[//; s/\]//; s/"//g' | tr ',' '\n' || true
}

# Whether containerd has all images of these names, one a line.
has_images() {
    [ -s "$1" ] && ctr_images list -q | awk '
        FILENAME == ARGV[1] { want[$1] = 1; next }
        { delete want[$1] }
        END { for (name in want) exit 1 }' "$1" -
}

# Images that came with the release; each goes when it is in containerd.
import_images() {
    for image in "$release"/images/*.tar; do
        [ -e "$image" ] || continue
        image_names "$image" >"$var/import.names"
        if ! has_images "$var/import.names"; then
            ctr_images import "$image" >"$var/import.log" 2>&1 || {
                tail -n 5 "$var/import.log" >&2
                fail 1 "containerd rejects ${image##*/}"
            }
        fi
        # Remember only images that containerd lists under this name, for `restore_images`.
        if has_images "$var/import.names"; then
            cat "$var/import.names" >>"$release/imported"
        fi
        rm -f "$image"
    done
    rm -f "$var/import.names" "$var/import.log"
}

# Installs the release again if containerd has lost an image of it.
restore_images() {
    if [ -s "$release/imported" ] && ! has_images "$release/imported"; then
        rm -f "$release/from"
        install_release
        import_images
    fi
}
