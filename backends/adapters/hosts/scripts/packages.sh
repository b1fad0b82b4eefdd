# Installs packages of the machine's distribution. Part of other scripts. Q_UPLOADED: sha256 of the
# archive with uploaded packages, for a machine without access to package servers; empty: there is
# none.

# fail_unresolved NAME: ends the script. A resolver may be late after a boot, so it is tried again.
fail_unresolved() {
    fail 1 "this machine cannot resolve $1: if its network provides no name servers, set" \
        "\`egress.resolvers\`; if it reaches the internet only through a proxy, set \`egress.proxy\`"
}

# run_package_tool COMMAND...: runs a package tool. If another program holds its lock, the machine is
# busy. $repository: that of Kubernetes, while it is the only source. If its key has expired and there
# are release binaries in Q_BINARIES, this only sets $has_expired.
run_package_tool() {
    # Services that a package starts must not inherit our lock.
    code=0
    proxied "$@" >"$var/packages.log" 2>&1 9>&- || code=$?
    # `apt-get update` only warns of this, and the next command finds no package.
    unresolved=${unresolved:-$(sed -n -E -e "s/.*(failure resolving|Could not resolve) '([^']*)'.*/\2/p" \
        -e 's/.*Could not resolve host: ([A-Za-z0-9.-]*).*/\1/p' "$var/packages.log" | head -n 1)}
    [ "$code" != 0 ] || return 0
    if grep -Eqi 'could not get lock|lock was locked by|unable to (acquire|lock)|is another process using it' \
        "$var/packages.log"; then
        fail 75 "another program is using the package manager"
    fi
    # The words of gpgv, sqv and dnf. No repetition changes that.
    if grep -Eqi 'EXPKEYSIG|KEYEXPIRED|key .*(is not live|expired)' "$var/packages.log"; then
        if [ -n "${repository:-}" ]; then
            [ -n "${Q_BINARIES:-}" ] || fail 65 "the key that signs $repository has expired: write" \
                "\`packages: { binaries: {} }\` in \`spec.kubernetes\`, because the release binaries need no key"
            has_expired=yes
            return 0
        fi
        fail 65 "the key of a package source of this machine has expired: renew the key there, or use" \
            "a newer image"
    fi
    tail -n 15 "$var/packages.log" >&2
    [ -z "$unresolved" ] || fail_unresolved "$unresolved"
    ! grep -q 'remove is disabled' "$var/packages.log" ||
        fail 65 "installing ${wanted:-a package} would remove other packages: take it out of \`packages\`, or use an" \
            "image without them"
    not_found="No match for argument|Unable to locate package|^E: Version '.* was not found"
    # A mirror may lack a dependency for a while; uploaded packages lack it for good.
    [ -z "${Q_UPLOADED:-}" ] || not_found="$not_found|nothing provides .* needed by|Depends: .* is not installable"
    if grep -Eq "$not_found" "$var/packages.log"; then
        [ -z "${Q_UPLOADED:-}" ] ||
            fail 65 "the directory of \`kubernetes.packages\` lacks packages for ${wanted:-Kubernetes}:" \
                "add them to its debs/ or rpms/, with their dependencies"
        fail 65 "the package sources of this machine lack ${wanted:-a package}: add a source that has" \
            "it, or put it into debs/ or rpms/ of a directory in \`kubernetes.packages\`"
    fi
    rejected=$(sed -n "s/.*The repository '\([^ ']*\).* is not signed.*/\1/p" "$var/packages.log" |
        head -n 1)
    # Debian 13 and newer refuse old forms of signatures, which no repetition changes.
    if [ -n "$rejected" ] && grep -q 'is not considered secure' "$var/packages.log"; then
        fail 65 "apt on this machine refuses the outdated signature of $rejected: if it has the" \
            "packages of Kubernetes, specify another source in \`kubernetes.packages\`; otherwise remove it" \
            "from the machine's sources"
    fi
    return "$code"
}

# After this time, a download reports its progress, so that the job's time limit does not end it.
report_at=$(($(date +%s) + 300))

# Prints how long the next download may run.
download_seconds() {
    seconds=$((report_at - $(date +%s)))
    echo $((seconds > 30 ? seconds : 30))
}

# Prints the KiB that apt and dnf have downloaded, including partial files.
cache_size() {
    du -skc /var/cache/apt/archives /var/lib/apt/lists /var/cache/dnf /var/cache/libdnf5 2>/dev/null | tail -n 1 | cut -f 1
}

# download_packages COMMAND...: runs a package tool that only downloads, and that continues from its cache. If it fails or
# runs out of time after some progress, the script ends, and Quorate repeats it.
download_packages() {
    # Some images empty the cache between attempts, so an attempt has to get further than those of the last hour.
    record=$var/downloaded-$(echo "$*" | cksum | cut -d ' ' -f 1)
    find "$var" -maxdepth 1 -name 'downloaded-*' -mmin +60 -exec rm -f {} +
    size_before=$({ cache_size && cat "$record" 2>/dev/null; } | sort -n | tail -n 1)
    status=0
    run_package_tool timeout "$(download_seconds)" "$@" || status=$?
    if [ $status = 0 ]; then
        rm -f "$record"
        return 0
    fi
    size_after=$(cache_size)
    if [ "$size_after" -gt $((size_before + 64)) ]; then
        echo "$size_after" >"$record"
        fail 76 "downloading packages: the cache of the package manager has $((size_after / 1024)) MiB"
    fi
    [ $status != 124 ] || fail 1 "the download of packages makes no progress: check the machine's package sources"
    return $status
}

# apt_install ARGUMENT...: downloads first, because only a download can be interrupted safely.
apt_install() {
    set -- apt-get -q -y -o DPkg::Lock::Timeout=20 "$@"
    download_packages "$@" --download-only && run_package_tool "$@"
}

# Unpacks the uploaded packages into $uploaded/debs and $uploaded/rpms. If they are missing, it
# requests them and ends the script, so its first call must not be in a subshell.
uploaded=$opt/packages
unpack_uploaded() {
    rm -rf "$uploaded"
    [ -n "${Q_UPLOADED:-}" ] || return 0
    if [ ! -e "$uploaded.tar" ] ||
        [ "$(sha256 <"$uploaded.tar")" != "$Q_UPLOADED" ]; then
        echo "wants packages of its distribution"
        exit 0
    fi
    mkdir "$uploaded"
    tar --no-same-owner -xf "$uploaded.tar" -C "$uploaded"
}

# Makes the uploaded packages the only source of apt.
use_only_uploaded() {
    mkdir -p "$uploaded/lists/partial"
    for file in "$uploaded"/debs/*.deb; do
        sum=$(sha256sum <"$file" | cut -d ' ' -f 1)
        # Older tools do not find files with colons and percent signs in their names.
        mv "$file" "$uploaded/debs/$sum.deb"
        dpkg-deb --field "$uploaded/debs/$sum.deb"
        printf 'Filename: ./%s.deb\nSize: %s\nSHA256: %s\n\n' \
            "$sum" "$(wc -c <"$uploaded/debs/$sum.deb")" "$sum"
    done >"$uploaded/index"
    mv "$uploaded/index" "$uploaded/debs/Packages"
    echo "deb [trusted=yes] file:$uploaded/debs ./" >"$uploaded/sources.list"
    cat >"$uploaded/apt.conf" <<END
Dir::Etc::SourceList "$uploaded/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::State::Lists "$uploaded/lists";
APT::Sandbox::User "root";
END
    export APT_CONFIG="$uploaded/apt.conf"
}

install_packages() {
    wanted=$*
    repository=
    unpack_uploaded
    if has apt-get; then
        export DEBIAN_FRONTEND=noninteractive
        [ ! -d "$uploaded/debs" ] || use_only_uploaded
        # Finish an interrupted installation.
        [ -z "$(ls /var/lib/dpkg/updates 2>/dev/null)" ] || run_package_tool dpkg --configure -a
        download_packages apt-get -q update
        apt_install --no-install-recommends ${keeps_installed:+--no-remove} install "$@"
    elif has dnf; then
        # shellcheck disable=SC2046 # a list of words
        set -- $(printf '%s\n' "$@" | sed 's/^iproute2$/iproute/; s/^iputils-ping$/iputils/
            s/^conntrack$/conntrack-tools/; s/^iptables$/iptables-nft/
            s/^open-iscsi$/iscsi-initiator-utils/; s/^nfs-common$/nfs-utils/')
        if [ -d "$uploaded/rpms" ]; then
            run_package_tool dnf -q -y --disablerepo='*' install "$uploaded"/rpms/*.rpm
            for name in "$@"; do
                rpm -q --quiet --whatprovides "$name" ||
                    fail 65 "rpms/ of \`kubernetes.packages\` has no $name: add it, with its dependencies"
            done
        else
            download_packages dnf -q -y --downloadonly install "$@" && run_package_tool dnf -q -y install "$@"
        fi
    elif has apk; then
        # shellcheck disable=SC2046 # a list of words
        run_package_tool apk add --wait 20 $(echo "$@" | sed 's/wireguard-tools/wireguard-tools-wg/')
    else
        fail 65 "this machine has no apt-get, dnf or apk: install $* yourself"
    fi
}
