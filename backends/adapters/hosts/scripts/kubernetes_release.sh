# Installs a release of Kubernetes beside others: $kubernetes/1.35.2 with bin/ and cni/. Part of other
# scripts. Q_KUBERNETES: the release; Q_SOURCE, Q_FROM: its source: `repository`, `binaries` or `archive`
# and a URL, `directory` and the sha256 of an uploaded archive, `preinstalled` and a directory in the
# machine's image. Q_SUM: the fingerprint of a repository's key, or the sha256 of an archive; empty: the
# manifest has none for its archive. Q_BINARIES: the URL of the release binaries, which also replace a
# repository whose key has expired; empty: they are not used. Q_TOOLS: the archives that go with them,
# one on each line: folder, architecture, sha256 and URL.

release=$kubernetes/$Q_KUBERNETES
uploaded_archive=$kubernetes/carried.tar
# Downloads stay here for the next job if the file `interrupted` names their source.
downloads=$kubernetes/downloads

# resumable FUNCTION COMMAND...: lets the function run a command that continues partial files in $downloads. If the
# command fails or runs out of time after some progress, the script ends, and Quorate repeats it.
resumable() {
    runner=$1
    shift
    echo "$Q_SOURCE $Q_FROM $Q_KUBERNETES" >"$downloads/interrupted"
    size_before=$(du -sk "$downloads" | cut -f 1)
    status=0
    "$runner" timeout "$(download_seconds)" "$@" || status=$?
    size_after=$(du -sk "$downloads" | cut -f 1)
    if [ $status = 0 ]; then
        rm "$downloads/interrupted"
    elif [ "$size_after" -gt $((size_before + 64)) ]; then
        fail 76 "downloaded $((size_after / 1024)) MiB of Kubernetes"
    fi
    return $status
}

# request URL FILE: continues the file, and sets $code to the HTTP status.
request() {
    if has curl; then
        url_to_get=$1 partial=$2
        set -- curl -sSL --connect-timeout 15 --speed-time 60 -C - -o "$2" -w '%{http_code}' "$1"
        resumable proxied "$@" >"$downloads.log" || case $status in
        6) fail_unresolved "$(echo "$url_to_get" | cut -d / -f 3)" ;;
        # The server does not support ranges.
        33) : >"$partial" && proxied "$@" >"$downloads.log" && rm "$downloads/interrupted" ;;
        *) false ;;
        esac || fail 1 "cannot download $url_to_get"
        code=$(cat "$downloads.log")
    elif resumable with_headers_logged wget -c -q -S -T 15 -O "$2" "$1"; then
        code=200
    else
        code=$(sed -n 's|.*HTTP/[0-9.]* \([45][0-9][0-9]\).*|\1|p' "$downloads.log" | tail -n 1)
        [ -n "$code" ] || fail 1 "cannot download $1"
    fi
    rm "$downloads.log"
}

with_headers_logged() {
    proxied "$@" 2>"$downloads.log"
}

# download URL FILE: fails if the server answers 403 or 404, and leaves that in $code.
download() {
    cached=$downloads/$(printf %s "$1" | sha256sum | cut -d ' ' -f 1)
    if [ ! -e "$cached" ]; then
        request "$1" "$cached.part"
        case $code in 2*) mv "$cached.part" "$cached" ;; *) rm -f "$cached.part" ;; esac
        case $code in 2*) ;; 403 | 404) return 1 ;; *) fail 1 "cannot download $1: status $code" ;; esac
    fi
    ln -f "$cached" "$2"
}

# fail_download URL MESSAGE...: ends the script after a failed download. The message is for a missing file.
fail_download() {
    [ "$code" != 403 ] || fail 65 "the server of $1 denies access from this machine with the status 403: if it blocks" \
        "the machine's address, set \`egress.proxy\`, or specify a mirror in \`kubernetes.packages\`. To give a new" \
        "cloud machine another address, delete it at its provider (at Hetzner, keep its Primary IP), and run" \
        "\`quorate apply\` again. A private bucket returns the same status for a missing file"
    shift
    fail 65 "$@"
}

# unpack FILE: the files belong to root, whoever has packed them.
unpack() {
    $gently tar --no-same-owner -xf "$1" -C "$release.new"
}

from_archive() {
    download "$Q_FROM" "$release.tar" ||
        fail_download "$Q_FROM" "there is no archive at $Q_FROM: check \`kubernetes.packages\`"
    sum=$Q_SUM
    if [ -n "$sum" ]; then
        of="\`sha256\` in the manifest"
    elif download "$Q_FROM.sha256" "$release.sha256"; then
        read -r sum _ <"$release.sha256"
        of="$Q_FROM.sha256"
    else
        note "there is no $Q_FROM.sha256, so the archive is not checked: put its \`sha256\` into the" \
            "manifest"
    fi
    [ -z "$sum" ] || [ "$(sha256 <"$release.tar")" = "$sum" ] ||
        fail 1 "the checksum of $Q_FROM differs from $of"
    unpack "$release.tar"
    rm -f "$release.tar" "$release.sha256"
}

# download_verified URL FILE SHA256
download_verified() {
    download "$1" "$2" || fail_download "$1" "there is no file at $1: check \`kubernetes.packages\`"
    [ "$(sha256 <"$2")" = "$3" ] || fail 1 "the checksum of $1 is not $3"
}

from_binaries() {
    case $(uname -m) in
    x86_64) architecture=amd64 ;;
    aarch64) architecture=arm64 ;;
    *) fail 65 "Quorate knows no release binaries for $(uname -m): specify an archive or a directory in" \
        "\`kubernetes.packages\`" ;;
    esac
    mkdir -p "$release.new/bin" "$release.new/cni"
    file=$release.new/download
    for program in kubeadm kubelet kubectl; do
        url=$Q_BINARIES/release/v$Q_KUBERNETES/bin/linux/$architecture/$program
        download "$url.sha256" "$file" ||
            fail_download "$url" "there is no $program $Q_KUBERNETES for $architecture at $Q_BINARIES"
        download_verified "$url" "$release.new/bin/$program" "$(head -c 64 "$file")"
    done
    while read -r folder built_for sum url; do
        [ "$built_for" = "$architecture" ] || continue
        download_verified "$url" "$file" "$sum"
        $gently tar --no-same-owner -xzf "$file" -C "$release.new/$folder"
    done <<END
$Q_TOOLS
END
    rm -f "$file" "$release.new/cni/LICENSE" "$release.new/cni/README.md"
}

# primary_key FILE: prints where the key packet is in a binary OpenPGP key: the length of its header and its
# own (RFC 4880, 4.2). Fails unless only signatures, names and subkeys follow it, because package tools
# trust every key in a file.
primary_key() {
    od -An -v -tu1 "$1" | awk '
        { for (i = 1; i <= NF; i++) byte[all++] = $i + 0 }
        END {
            for (at = 0; at < all; at += head + size) {
                first = byte[at]; next1 = byte[at + 1]; next2 = byte[at + 2]
                tag = first >= 192 ? first - 192 : int((first - 128) / 4)
                if (first < 128) exit 1
                else if (first >= 192 ? next1 < 192 : first % 4 == 0) { head = 2; size = next1 }
                else if (first < 192 && first % 4 == 1) { head = 3; size = next1 * 256 + next2 }
                else if (first >= 192 && next1 < 224) { head = 3; size = (next1 - 192) * 256 + next2 + 192 }
                else exit 1
                if (at == 0 && tag == 6) key = head " " size
                else if (at == 0 || tag !~ /^(2|13|14|17)$/) exit 1
            }
            if (!all || at != all) exit 1
            print key
        }'
}

# fetch_key URL: writes the repository's key to $work/key.asc, if it has the expected fingerprint. Machines
# may have no gpg.
fetch_key() {
    if ! download "$1" "$work/key.text"; then
        # The project's server also answers 403 for a missing release. It has this one.
        if [ "$code" = 403 ]; then
            if download "$Q_FROM/v1.34${1#"$from"}" "$work/key.text"; then code=404; else code=403; fi
        fi
        fail_download "$1" "there are no packages of Kubernetes ${Q_KUBERNETES%.*} at $Q_FROM"
    fi
    tr -d '\r' <"$work/key.text" | grep -E '^[A-Za-z0-9+/]+=*$' | base64 -d >"$work/key" &&
        packet=$(primary_key "$work/key") || fail 1 "$1 is not exactly one OpenPGP key"
    size=${packet#* }
    # RFC 4880, 12.2.
    found=$({
        printf "\\231\\$(printf %o $((size / 256)))\\$(printf %o $((size % 256)))"
        tail -c "+$((${packet% *} + 1))" "$work/key" | head -c "$size"
    } | sha1sum | cut -d ' ' -f 1 | tr a-f A-F)
    [ "$found" = "$Q_SUM" ] || fail 65 "the key at $1 has the fingerprint $found, not $Q_SUM: if its" \
        "owner has announced that key, set \`kubernetes.packages.repository.fingerprint\`"
    # Only the bytes that were checked, and their CRC.
    {
        printf '%s\n\n' '-----BEGIN PGP PUBLIC KEY BLOCK-----'
        base64 -w 64 <"$work/key"
        grep -Eo '^=[A-Za-z0-9+/]{4}' "$work/key.text" | head -n 1
        echo '-----END PGP PUBLIC KEY BLOCK-----'
    } >"$work/key.asc"
}

# download_debs PACKAGE...: `apt-get download` does not resume, so it only reads the URLs and checksums from the signed index.
download_debs() {
    (cd "$work" && run_package_tool apt-get -q -o Acquire::ForceHash=SHA256 download --print-uris "$@")
    sed -n "s/^'\([^']*\)' /\1 /p" "$var/packages.log" >"$work/urls"
    while read -r url file _ sum; do
        download_verified "$url" "$work/$file" "${sum#*:}"
    done <"$work/urls"
}

# Unpacks the packages instead of installing them. The old kubelet has to stay until the API servers
# are upgraded, and neither an upgrade of the machine nor a reboot may change that.
from_repository() {
    from=$Q_FROM/v${Q_KUBERNETES%.*}
    work=$release.new/packages
    mkdir -p "$work/lists/partial" "$work/root"
    if has apt-get; then
        fetch_key "$from/deb/Release.key"
        echo "deb [signed-by=$work/key.asc] $from/deb/ /" >"$work/sources.list"
        # Separate from the configuration of the machine's own package tool.
        cat >"$work/apt.conf" <<END
Dir::Etc::SourceList "$work/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::State::Lists "$work/lists";
Dir::Cache "$work";
Dir::Cache::Archives "$work";
APT::Sandbox::User "root";
END
        export APT_CONFIG="$work/apt.conf"
        repository=$from
        run_package_tool apt-get -q update
        # Any build of exactly this release.
        [ -n "$has_expired" ] || download_debs "kubeadm=$Q_KUBERNETES-*" "kubelet=$Q_KUBERNETES-*" \
            "kubectl=$Q_KUBERNETES-*" cri-tools kubernetes-cni
        unset APT_CONFIG
        [ -z "$has_expired" ] || return 0
        for file in "$work"/*.deb; do dpkg-deb --extract "$file" "$work/root"; done
    elif has dnf; then
        fetch_key "$from/rpm/repodata/repomd.xml.key"
        cat >"$work/kubernetes.repo" <<END
[quorate-kubernetes]
name=Kubernetes
baseurl=$from/rpm/
gpgcheck=1
repo_gpgcheck=1
gpgkey=file://$work/key.asc
END
        has cpio || install_packages cpio
        dnf -q download --help >/dev/null 2>&1 || install_packages dnf-plugins-core
        repository=$from
        resumable run_package_tool dnf -q -y "--setopt=reposdir=$work" "--setopt=cachedir=$work/lists" \
            download "--destdir=$downloads" "kubeadm-$Q_KUBERNETES" "kubelet-$Q_KUBERNETES" \
            "kubectl-$Q_KUBERNETES" cri-tools kubernetes-cni
        [ -z "$has_expired" ] || return 0
        for file in "$downloads"/*.rpm; do
            (cd "$work/root" && rpm2cpio "$file" | cpio -idm --quiet)
        done
    else
        fail 65 "the Kubernetes project has no packages for this distribution: write" \
            "\`packages: { binaries: {} }\` in \`spec.kubernetes\`"
    fi
    mkdir -p "$release.new/bin" "$release.new/cni"
    mv "$work"/root/usr/bin/* "$release.new/bin/"
    mv "$work"/root/opt/cni/bin/* "$release.new/cni/"
    rm -rf "$work"
}

from_directory() {
    if [ ! -e "$uploaded_archive" ] || [ "$(sha256 <"$uploaded_archive")" != "$Q_FROM" ]; then
        rm -rf "$uploaded_archive" "$release.new"
        echo "wants packages"
        exit 0
    fi
    unpack "$uploaded_archive"
}

# Links the files if possible, else copies them. The image's own directory stays.
from_preinstalled() {
    [ -d "$Q_FROM/bin" ] || fail 65 "the machine's image has no $Q_FROM/bin: use an image with" \
        "Kubernetes $Q_KUBERNETES, or set another source in \`kubernetes.packages\`"
    for part in bin cni images; do
        [ ! -d "$Q_FROM/$part" ] || cp -RLpl "$Q_FROM/$part" "$release.new/" 2>/dev/null ||
            cp -RLp "$Q_FROM/$part" "$release.new/"
    done
}

# Installs the release in one step, unless it is installed already.
install_release() {
    if [ -e "$release/from" ] && [ "$(cat "$release/from")" = "$Q_SOURCE $Q_FROM" ]; then
        rm -f "$uploaded_archive"
        return 0
    fi
    rm -rf "$release.new"
    grep -qsxF "$Q_SOURCE $Q_FROM $Q_KUBERNETES" "$downloads/interrupted" || rm -rf "$downloads"
    rm -f "$downloads/interrupted"
    mkdir -p "$release.new" "$downloads"
    has_expired=
    "from_$Q_SOURCE"
    if [ -n "$has_expired" ]; then
        note "the key that signs $Q_FROM has expired, so Kubernetes comes from the release binaries at $Q_BINARIES"
        rm -rf "$release.new"
        from_binaries
    fi
    rm -rf "$downloads"
    for program in kubeadm kubelet kubectl; do
        [ -f "$release.new/bin/$program" ] ||
            fail 65 "the packages of Kubernetes have no bin/$program"
    done
    mkdir -p "$release.new/cni" "$release.new/images"
    chmod -R u+rwX,go=rX "$release.new"
    chmod 0755 "$opt" "$kubernetes" "$release.new"/bin/* "$release.new"
    found=$("$release.new/bin/kubeadm" version -o short) ||
        fail 65 "kubeadm does not run on this machine: check that it is built for this CPU architecture"
    [ "$found" = "v$Q_KUBERNETES" ] ||
        fail 65 "the packages are Kubernetes $found, and the manifest asks for v$Q_KUBERNETES"
    set_selinux_label "$release.new"
    echo "$Q_SOURCE $Q_FROM" >"$release.new/from"
    rm -rf "$release.old"
    [ ! -e "$release" ] || mv "$release" "$release.old"
    mv "$release.new" "$release"
    rm -rf "$release.old" "$uploaded_archive"
}
