//! `scripts/packages.sh` with uploaded packages and Debian's own tools, which only simulate the installation.

use super::sandbox::{run_in, stdout_of};
use quorate_testing::write_program;
use std::fs;
use std::path::Path;
use std::process::Output;

const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\nopt=$SANDBOX/opt\nvar=$SANDBOX/var\n",
    "has() { [ -x \"$SANDBOX/bin/$1\" ]; }\n",
    include_str!("../../scripts/packages.sh"),
    "\ninstall_packages $WANTED\n",
);

const APT: &str = r#"#!/bin/sh
case " $* " in
*" update "*) exec /usr/bin/apt-get "$@" ;;
*) /usr/bin/apt-get --simulate "$@" >>"$SANDBOX/done" || { cat "$SANDBOX/done"; exit 100; } ;;
esac
"#;

fn install(sandbox: &Path, packages: &str, uploaded: &str) -> Output {
    // Otherwise a concurrent installation on this computer would count as an interrupted one.
    let script = SCRIPT.replace(" /var/", " $SANDBOX/system/");
    let variables = [("WANTED", packages), ("Q_UPLOADED", uploaded)];
    run_in(sandbox, &script, &variables)
}

fn shell(sandbox: &Path, text: &str) -> String {
    let output = run_in(sandbox, &format!("set -e\n{text}"), &[]);
    stdout_of(output).trim().to_owned()
}

/// The output of apt 3 for a signature that its policy refuses.
const REFUSES: &str = "#!/bin/sh
echo \"Err:1 https://packages.example/deb  InRelease\"
echo '  Sub-process /usr/bin/sqv returned an error code (1), error message is:'
echo '  Signature Packet v3 is not considered secure since 2021-02-01T00:00:00Z'
echo \"Error: The repository 'https://packages.example/deb  InRelease' is not signed.\"
exit 100
";

#[test]
fn packages_script_names_a_source_with_a_refused_signature() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    shell(sandbox, "mkdir bin opt var");
    write_program(&sandbox.join("bin/apt-get"), REFUSES);
    let refused = install(sandbox, "quorate-tool", "");
    assert_eq!(refused.status.code(), Some(65), "{refused:?}");
    let output = String::from_utf8_lossy(&refused.stderr);
    assert!(
        output.contains("signature of https://packages.example/deb:"),
        "{output}"
    );

    // Without that reason, the cause may be a server that is being updated.
    let other = REFUSES.replace("is not considered secure", "is unknown");
    write_program(&sandbox.join("bin/apt-get"), &other);
    let failed = install(sandbox, "quorate-tool", "");
    assert_eq!(failed.status.code(), Some(100), "{failed:?}");
}

#[test]
fn packages_script_distinguishes_permanent_from_transient_errors() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    shell(sandbox, "mkdir bin opt var");
    let expired = "The following signatures were invalid: EXPKEYSIG 234654DA9A296436";
    let locked = "dpkg: error: dpkg frontend lock was locked by another process with pid 520";
    let unresolved = "W: Failed to fetch http://mirror.example/InRelease  Temporary failure resolving 'mirror.example'";
    // The output and the exit code of `update`. Afterwards, no package is found.
    for (printed, exit, code, advice) in [
        (expired, 100, 65, "has expired"),
        (locked, 2, 75, "another program is using"),
        (unresolved, 0, 1, "cannot resolve mirror.example: "),
    ] {
        let apt = format!(
            "#!/bin/sh\n[ \"$2\" != update ] || {{ echo \"{printed}\"; exit {exit}; }}\n\
             echo 'E: Unable to locate package quorate-tool'; exit 100"
        );
        write_program(&sandbox.join("bin/apt-get"), &apt);
        let output = install(sandbox, "quorate-tool", "");
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(code) && message.contains(advice),
            "{output:?}"
        );
    }
}

/// A package tool whose download needs three attempts, each of which runs out of time after 200 kB.
const SLOW: &str = r#"#!/bin/sh
cache=$SANDBOX/system/cache/$(cat "$SANDBOX/cache")
mkdir -p "$cache"
case " $* " in
*" update "*) [ ! -e "$SANDBOX/cleans" ] || rm -f "$cache"/* ;;
*" --download"*)
    [ "$(ls "$cache" | wc -l)" -lt 2 ] || exit 0
    [ -e "$SANDBOX/stalls" ] || head -c 200000 /dev/urandom >"$cache/$$"
    exit 124
    ;;
*) echo installed >>"$SANDBOX/done" ;;
esac
"#;

#[test]
fn packages_script_continues_a_download_only_while_it_makes_progress() {
    for (tool, cache, obstacle, expected) in [
        ("apt-get", "apt/archives", "none", [76, 76, 0]),
        ("dnf", "dnf", "none", [76, 76, 0]),
        ("apt-get", "apt/archives", "stalls", [1, 1, 1]),
        ("apt-get", "apt/archives", "cleans", [76, 1, 1]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let sandbox = dir.path();
        shell(
            sandbox,
            &format!("mkdir bin opt var; touch {obstacle}; echo {cache} >cache"),
        );
        write_program(&sandbox.join("bin").join(tool), SLOW);
        let codes = expected.map(|_| install(sandbox, "tool", "").status.code().unwrap());
        assert_eq!(codes, expected, "{tool}, {obstacle}");
        let done = fs::read_to_string(sandbox.join("done")).unwrap_or_default();
        assert_eq!(done.lines().count(), usize::from(obstacle == "none"));
    }
}

#[test]
#[ignore = "needs Debian's package tools"]
fn packages_script_uses_only_uploaded_packages() {
    if !Path::new("/usr/bin/apt-get").exists() {
        quorate_testing::skip("needs Debian's tools");
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    shell(sandbox, "mkdir bin opt var");
    write_program(&sandbox.join("bin/apt-get"), APT);
    // One package depends on the other, and has an epoch, which appears in the file name as `%3a`.
    let digest = shell(
        sandbox,
        "mkdir debs
        for one in 'quorate-tool 1:2 quorate-library' 'quorate-library 3 dpkg'; do
            set -- $one
            mkdir -p $1/DEBIAN
            printf 'Package: %s\nVersion: %s\nDepends: %s\n' $1 $2 $3 >$1/DEBIAN/control
            printf 'Architecture: all\nMaintainer: a <a@example.com>\nDescription: a\n' \\
                >>$1/DEBIAN/control
            dpkg-deb --build $1 debs/$1_$(echo $2 | sed s/:/%3a/)_all.deb >&2
        done
        tar -cf uploaded.tar debs
        sha256sum <uploaded.tar | cut -d ' ' -f 1",
    );
    let request = install(sandbox, "quorate-tool", &digest);
    assert!(request.status.success(), "{request:?}");
    assert_eq!(request.stdout, b"wants packages of its distribution\n");
    shell(sandbox, "mv uploaded.tar opt/packages.tar");
    for _ in 0..2 {
        let done = install(sandbox, "quorate-tool", &digest);
        assert!(done.status.success() && done.stdout.is_empty(), "{done:?}");
    }
    let would = fs::read_to_string(sandbox.join("done")).unwrap();
    for package in ["quorate-library (3 ", "quorate-tool (1:2 "] {
        assert!(would.contains(&format!("Inst {package}")), "{would}");
    }

    // A game that no such machine has installed. The machine's own sources have it, but are not used.
    let incomplete = install(sandbox, "quorate-tool 0ad", &digest);
    assert_eq!(incomplete.status.code(), Some(65), "{incomplete:?}");
    let output = String::from_utf8_lossy(&incomplete.stderr);
    assert!(
        output.contains("lacks packages for quorate-tool 0ad"),
        "{output}"
    );
    assert!(output.contains("add them to its debs/"), "{output}");
    let add = |name: &str, needs: &str| {
        let pack = format!(
            "sed -i '/^Package/s/ .*/ {name}/; /^Depends/s/ .*/ {needs}/' quorate-tool/DEBIAN/control
            dpkg-deb --build quorate-tool debs/{name}.deb >&2
            tar -cf - debs | tee opt/packages.tar | sha256sum | cut -d ' ' -f 1"
        );
        install(sandbox, "quorate-tool 0ad", &shell(sandbox, &pack))
    };
    let incomplete = format!("{:?}", add("0ad", "0ad-data"));
    assert!(
        incomplete.contains("with their dependencies"),
        "{incomplete}"
    );
    let done = add("0ad-data", "dpkg");
    assert!(done.status.success() && done.stdout.is_empty(), "{done:?}");
}
