//! A script that fails prints advice. After that advice is followed exactly, it succeeds on the same machine.

use super::binaries::serve;
use super::repository_key::{FINGERPRINT, OTHER_FINGERPRINT};
use super::sandbox::{part, program, run_in};
use std::path::Path;
use std::process::Output;

const LIBRARIES: &str = concat!(
    include_str!("../../scripts/common.sh"),
    include_str!("../../scripts/egress.sh"),
    include_str!("../../scripts/packages.sh"),
    include_str!("../../scripts/kubernetes_release.sh"),
);

/// A machine with only the programs in its bin/, and the sources that a manifest can name.
const MACHINE: &str = r#"
    systemd() { false; }
    has() { [ -x "$SANDBOX/bin/$1" ]; }
    mkdir -p "$var"
    repository() { Q_SOURCE=repository Q_FROM=https://example.com Q_SUM=$1 Q_BINARIES=; }
    binaries() { Q_SOURCE=binaries Q_FROM=https://${1:-example.com} Q_BINARIES=$Q_FROM; }
    archive() { Q_SOURCE=archive Q_FROM=https://example.com/${1:-k.tar} Q_SUM=; }
    preinstalled() { Q_SOURCE=preinstalled Q_FROM=$SANDBOX/$1; }
    pack() { tar -C image -cf served/k.tar .; }
    stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }
    plugins() { mkdir -p "$1"; for it in bridge host-local loopback portmap; do stand_in "$1/$it" :; done; }
"#;

/// Without the proxy, one server refuses the machine, and another resolves only if a name server is set.
const CURL: &str = r#"while [ $# -gt 1 ]; do [ "$1" != -o ] || to=$2; shift; done
    [ "${https_proxy:-}" = http://proxy.example ] || case $1 in
        https://blocks.example/*) printf 403; exit ;;
        https://outside.example/*) grep -rqs 192.0.2.53 "$SANDBOX/etc" || exit 6 ;;
    esac
    if cp "$SANDBOX/served/${1#https://*/}" "$to" 2>/dev/null; then printf 200; else printf 404; fi"#;

const PROXY: &str = "Q_HTTP_PROXY=http://proxy.example";

/// The faulty setup, a phrase from the advice, and each remedy that follows the advice.
type Case<'a> = (&'a str, &'a str, &'a [&'a str]);

fn run(sandbox: &Path, tools: &str, script: &str) -> Output {
    let mut text = format!("{LIBRARIES}{MACHINE}{script}");
    for top in ["/etc/", "/opt/", "/sys/", "/usr/l", "/var/"] {
        for before in [' ', '=', '"'] {
            text = text.replace(&format!("{before}{top}"), &format!("{before}$SANDBOX{top}"));
        }
    }
    let path = format!("{}/bin:/usr/bin:/bin", sandbox.display());
    let variables = [
        ("Q_KUBERNETES", "1.35.2"),
        ("Q_TOOLS", tools),
        ("KEY", FINGERPRINT),
        ("OTHER_KEY", OTHER_FINGERPRINT),
        ("PATH", &path),
    ];
    run_in(sandbox, &text, &variables)
}

fn assert_helps(script: &str, cases: &[Case<'_>]) {
    for (fault, advice, remedies) in cases {
        assert_remedies(script, fault, advice, remedies);
    }
}

/// Asserts that the script fails with this advice after the faulty setup, and succeeds after each remedy.
fn assert_remedies(script: &str, fault: &str, advice: &str, remedies: &[&str]) {
    for remedy in remedies {
        let dir = tempfile::tempdir().expect("a folder");
        let sandbox = dir.path();
        let tools = serve(sandbox);
        program(&sandbox.join("bin/curl"), CURL);
        let extract =
            "mkdir -p $3/usr $3/opt/cni/bin; cp -R image/bin $3/usr; cp bridge $3/opt/cni/bin";
        program(&sandbox.join("bin/dpkg-deb"), extract);
        for name in ["kubeadm", "kubelet", "kubectl"] {
            program(&sandbox.join("image/bin").join(name), "echo v1.35.2");
        }
        let before = run(sandbox, &tools, &format!("pack; {fault}\n{script}"));
        let is_advised = String::from_utf8_lossy(&before.stderr).contains(advice);
        assert!(
            !before.status.success() && is_advised,
            "{advice}: {before:?}"
        );
        let after = run(sandbox, &tools, &format!("{fault}; {remedy}\n{script}"));
        assert!(after.status.success(), "{advice}: {remedy}: {after:?}");
    }
}

const INSTALL: &str = "set_proxy; install_release; \"$release/bin/kubelet\"";

#[test]
fn advice_on_downloads_and_images_helps() {
    let cases: [Case<'_>; 7] = [
        (
            "binaries blocks.example",
            "set `egress.proxy`, or specify a mirror",
            &[PROXY, "binaries"],
        ),
        ("binaries outside.example", "set `egress.proxy`", &[PROXY]),
        (
            "archive typo.tar",
            "check `kubernetes.packages`",
            &["archive"],
        ),
        (
            "binaries; right=$Q_TOOLS; Q_TOOLS=${Q_TOOLS%.*}.typo",
            "typo: check `kubernetes.packages`",
            &["Q_TOOLS=$right"],
        ),
        (
            "binaries; stand_in bin/uname 'echo riscv64'",
            "specify an archive or a directory",
            &[
                "archive",
                "mv served/k.tar $uploaded_archive; Q_SOURCE=directory Q_FROM=$(sha256 <$uploaded_archive)",
            ],
        ),
        (
            "preinstalled empty",
            "use an image with Kubernetes 1.35.2, or set another source",
            &["cp -R image empty", "binaries"],
        ),
        (
            "archive; stand_in image/bin/kubeadm 'exit 126'; pack",
            "check that it is built for this CPU architecture",
            &["cp image/bin/kubelet image/bin/kubeadm; pack"],
        ),
    ];
    assert_helps(INSTALL, &cases);
}

#[test]
fn advice_on_repositories_helps() {
    let apt =
        |message| format!("repository $KEY; stand_in bin/apt-get 'echo \"{message}\"; exit 100'");
    let outdated = apt(r"The repository '\''a'\'' is not signed: v3 is not considered secure");
    let (expired, binaries) = (apt("EXPKEYSIG 1"), "write `packages: { binaries: {} }`");
    let cases: [Case<'_>; 4] = [
        ("repository $KEY", binaries, &["binaries"]),
        (&expired, binaries, &["binaries"]),
        (&outdated, "specify another source", &["archive"]),
        (
            "repository $OTHER_KEY; stand_in bin/apt-get :",
            "set `kubernetes.packages.repository.fingerprint`",
            &["repository $KEY"],
        ),
    ];
    assert_helps(INSTALL, &cases);
}

#[test]
fn advice_on_programs_and_plugins_helps() {
    let script = include_str!("../../scripts/kubernetes.sh");
    let links = part(script, "# Links the programs", "\nchanged=\n");
    let cases: [Case<'_>; 2] = [
        (
            "Q_POD_NET=; mkdir -p /usr/local/bin; touch /usr/local/bin/kubeadm",
            "kubeadm was not installed by Quorate: remove it",
            &["rm /usr/local/bin/kubeadm"],
        ),
        (
            "Q_POD_NET=bridge",
            "put it into cni/ of `kubernetes.packages`, or install the distribution's",
            &["plugins image/cni; pack", "plugins /usr/lib/cni"],
        ),
    ];
    assert_helps(&format!("archive; install_release\n{links}"), &cases);

    let script = include_str!("../../scripts/prepare.sh");
    let by_hand = "stand_in bin/wg :; stand_in bin/ip 'echo iproute2'";
    assert_remedies(
        part(script, "missing=\n", "# Only the packet filter"),
        "stand_in bin/ip :",
        "install wireguard-tools iproute2 yourself",
        &[by_hand],
    );
}

#[test]
fn advice_on_a_damaged_mesh_key_helps() {
    let script = include_str!("../../scripts/install_peer.sh");
    let damage = "stand_in bin/wg 'if [ $1 = genkey ]; then echo valid; else grep -x valid; fi'
        mkdir -p $mesh; echo damaged >$mesh/key";
    assert_remedies(
        part(script, "# The private key", "# WireGuard of the kernel"),
        damage,
        "mesh/key is not a valid key: remove the file",
        &["rm $mesh/key"],
    );
}

/// A machine with dnf. A package is a file that lists its dependencies, and source/ is its repository.
const WITH_DNF: &str = r#"mkdir -p source rpms installed $opt
    stand_in bin/rpm '[ -e installed/$4.rpm ]'
    stand_in bin/dnf 'while [ "$1" != install ]; do shift; done; shift
        [ ! -e expired ] || { echo "The key 1A2B is expired"; exit 1; }
        for it; do
            case $it in *.rpm) file=$it ;; *) file=source/$it.rpm ;; esac
            [ -e "$file" ] || { echo "No match for argument: $it"; exit 1; }
            for need in $(cat "$file"); do
                [ -e "${file%/*}/$need.rpm" ] || { echo "  - nothing provides $need needed by $it"; exit 1; }
            done
            cp "$file" installed
        done'
    upload() { tar -cf $uploaded.tar rpms; Q_UPLOADED=$(sha256 <$uploaded.tar); }
"#;

#[test]
fn advice_on_rpms_helps() {
    let add = "touch rpms/socat.rpm; upload";
    let cases: [Case<'_>; 5] = [
        (
            WITH_DNF.trim_end(),
            "add a source that has it, or put it into debs/ or rpms/",
            &["touch source/socat.rpm", add],
        ),
        (
            &format!("{WITH_DNF}upload"),
            "add them to its debs/ or rpms/",
            &[add],
        ),
        (
            &format!("{WITH_DNF}touch rpms/other.rpm; upload"),
            "has no socat: add it",
            &[add],
        ),
        (
            &format!("{WITH_DNF}echo libssl >rpms/socat.rpm; upload"),
            "rpms/, with their dependencies",
            &["touch rpms/libssl.rpm; upload"],
        ),
        (
            &format!("{WITH_DNF}touch source/socat.rpm expired"),
            "renew the key there",
            &["rm expired"],
        ),
    ];
    assert_helps("install_packages socat; [ -e installed/socat.rpm ]", &cases);
}

/// A machine with apt. Each file in sources/ contains apt's error for that source.
const WITH_APT: &str = r#"image() { rm -rf sources; mkdir sources; printf %s "$1" >sources/main; }
    stand_in bin/apt-get 'if grep -h . sources/*; then exit 100; fi; echo "$@" >asked'
"#;

#[test]
fn advice_on_apt_sources_helps() {
    let outdated = "The repository 'old' is not signed: v3 is not considered secure";
    let cases: [Case<'_>; 2] = [
        (
            &format!("{WITH_APT}image ''; echo \"{outdated}\" >sources/old"),
            "otherwise remove it from the machine's sources",
            &["rm sources/old"],
        ),
        (
            &format!("{WITH_APT}image 'EXPKEYSIG 1A2B'"),
            "use a newer image",
            &["image ''"],
        ),
    ];
    assert_helps("install_packages socat; grep 'install socat' asked", &cases);
}

#[test]
fn advice_on_resolvers_helps() {
    let trial = part(
        include_str!("../../scripts/trial.sh"),
        "getent ahosts",
        ";;",
    );
    for service in ["systemd-resolved", "NetworkManager"] {
        let machine = format!(
            "systemd() {{ :; }}; stand_in bin/systemctl '[ $1 != -q ] || [ $3 = {service}.service ]'
            stand_in bin/getent 'grep -rqs 192.0.2.53 etc'; Q_WHAT=outside.example; binaries $Q_WHAT"
        );
        for script in [INSTALL, trial] {
            assert_remedies(
                &format!("set_resolvers; {script}"),
                &machine,
                "set `egress.resolvers`",
                &["Q_RESOLVERS=192.0.2.53"],
            );
        }
    }
    assert_remedies(
        &format!("set_resolvers; {INSTALL}"),
        "binaries outside.example; Q_RESOLVERS=192.0.2.53",
        "write the servers into its",
        &["mkdir -p etc; echo nameserver $Q_RESOLVERS >etc/resolv.conf"],
    );
}

#[test]
fn advice_on_the_network_helps() {
    assert_remedies(
        concat!(
            "{\n",
            include_str!("../../scripts/rtt.sh"),
            "} | grep 'peer 1.5'"
        ),
        "rm -f bin/curl; Q_PEERS=peer Q_SAMPLES=1 Q_AT_ONCE=1",
        "install iputils-ping",
        &["stand_in bin/ping 'echo time=1.5 ms'"],
    );
    let script = include_str!("../../scripts/set_links.sh");
    let attached_late =
        "Q_PRIVATE=10.0.0.2 Q_LINKS=list; mkdir -p $mesh; touch $mesh/peer addresses
        set_links() { :; }; stand_in bin/wg :; stand_in bin/ip 'cat addresses'
        boot() { echo 3: eth1 inet 10.0.0.2/32 >addresses; }";
    let (_, links) = script.split_once("\nlock\n").unwrap();
    assert_remedies(
        &format!("{links}grep -x list $mesh/links"),
        attached_late,
        "reboot the machine, and apply again",
        &["boot"],
    );
}

#[test]
fn advice_on_iscsi_helps() {
    let script = include_str!("../../scripts/iscsi.sh");
    let cases: [Case<'_>; 2] = [
        (
            "stand_in bin/systemctl :; stand_in bin/modprobe '[ -e $2.ko ]'",
            "the distribution's full kernel",
            &["touch iscsi_tcp.ko", "mkdir -p sys/module/iscsi_tcp"],
        ),
        (
            "stand_in bin/systemctl '[ -e virtual ]'; stand_in bin/modprobe :",
            "use virtual machines",
            &["touch virtual"],
        ),
    ];
    assert_helps(part(script, "modprobe -q", "# Only volumes"), &cases);
}

#[test]
fn advice_on_unfit_programs_helps() {
    let script = include_str!("../../scripts/container_runtime.sh");
    let check = part(script, "is_older() {", "    for tested in");
    assert_remedies(
        &format!("{check}}}; check_containerd"),
        "Q_CONTAINERD_REQUIRED=2.0.0; stand_in bin/containerd 'echo containerd 1.7.33'",
        "install a newer one there",
        &["stand_in bin/containerd 'echo containerd containerd.io v2.0.0'"],
    );
    let script = include_str!("../../../cluster/scripts/steps.sh");
    let tool = part(script, "etcd_tool() {", "\n\n");
    assert_remedies(
        &format!("{tool}\netcd_tool etcd . restore"),
        "stand_in bin/ctr 'exit 1'",
        "install etcdutl",
        &["stand_in bin/etcdutl :"],
    );
}

/// Notes do not normally stop a script. Here they do, so success means that the note is gone.
#[test]
fn advice_in_notes_helps() {
    let helps = |script: &str, fault: &str, advice: &str, remedy: &str| {
        let script = format!("note() {{ fail 1 \"$@\"; }}\n{script}");
        assert_remedies(&script, fault, advice, &[remedy]);
    };
    helps(
        INSTALL,
        "archive",
        "put its `sha256` into the manifest",
        "Q_SUM=$(sha256 <served/k.tar)",
    );
    let script = include_str!("../../scripts/set_access.sh");
    let store = part(script, "store_next() {", "        elif ! why=");
    helps(
        &format!("{store}fi; fi; }}; store_next; [ -s access/next.new/rules ]"),
        "access=access Q_RULES=drop",
        "install the package nftables",
        "stand_in bin/nft :",
    );
    let script = include_str!("../../scripts/other_firewalls.sh");
    let open = part(script, "opened=", "    note \"$firewall is active, and now");
    let refuses =
        "Q_PORT=51820 Q_INSIDE=quorate0; mkdir -p etc/ufw; echo ENABLED=yes >etc/ufw/ufw.conf
        touch added; stand_in bin/ufw 'case $2 in added) cat added ;; */udp) exit 1 ;; esac'";
    helps(
        &format!("{open}}}; open_other_firewall"),
        refuses,
        "`ufw allow 51820/udp`: add one like it yourself",
        "echo ufw allow 51820/udp >added",
    );
}
