//! Reading CAs from machines and from backups.

use super::*;
use crate::access::pem::tests::pem;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

fn contents(path: &'static str) -> Option<Zeroizing<Vec<u8>>> {
    let kind = match path.rsplit('.').next() {
        Some("key") => "RSA PRIVATE KEY",
        Some("pub") => "PUBLIC KEY",
        _ => "CERTIFICATE",
    };
    Some(Zeroizing::new(pem(kind, path).into_bytes()))
}

fn run(job: &MachineJob<'_>, root: &Path) -> String {
    // The script uses only these two directories.
    let text = job
        .text()
        .replace("/etc/", &format!("{}/etc/", root.display()));
    let text = text.replace("/var/lib/", &format!("{}/lib/", root.display()));
    let output = Command::new("sh").args(["-c", &text]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn cas_are_read_from_a_machine() {
    let from = tempfile::tempdir().unwrap();
    let pki = from.path().join("etc/kubernetes/pki");
    fs::create_dir_all(pki.join("etcd")).unwrap();
    for path in CaSet::InUse.files() {
        fs::write(pki.join(path), contents(path).unwrap()).unwrap();
    }
    fs::write(pki.join("apiserver.key"), "not read").unwrap();
    let printed = run(&read_job(CaSet::InUse), from.path());
    assert_eq!(printed.lines().count(), 8);
    let read = ClusterCas::read(|path| file(&printed, path).ok()).unwrap();
    assert_eq!(format!("{read:?}"), "ClusterAuthorities(..)");

    // New CAs that nothing uses yet.
    fs::create_dir_all(pki.join("next/etcd")).unwrap();
    for path in CA_FILES {
        fs::write(pki.join("next").join(path), "new").unwrap();
    }
    let lines = CA_FILES.map(|path| format!("{path} bmV3"));
    let printed = run(&read_job(CaSet::Newest), from.path());
    assert_eq!(printed.lines().collect::<Vec<_>>(), lines);
}

#[test]
fn read_names_the_file_that_is_missing_or_invalid() {
    for wrong in CaSet::InUse.files() {
        let missing = |path| contents(path).filter(|_| path != wrong);
        assert_eq!(ClusterCas::read(missing).unwrap_err(), wrong);
        let other = |path: &'static str| {
            if path == wrong {
                Some(Zeroizing::new(b"exec: reboot".to_vec()))
            } else {
                contents(path)
            }
        };
        assert_eq!(ClusterCas::read(other).unwrap_err(), wrong);
    }
}

/// An unsigned certificate that is valid between two times, such as `100101000000Z`.
fn certificate(not_before: &str, not_after: &str) -> String {
    let (algorithm, bits) = ("\x30\x05\x06\x03\x2b\x65\x70", "\x03\x02\x00\x01");
    let validity = format!("\x30\x1e\x17\x0d{not_before}\x17\x0d{not_after}");
    let key = format!("\x30\x0b{algorithm}{bits}");
    let name = "\x30\x00";
    let fields = format!("\x30\x3b\x02\x01\x07{algorithm}{name}{validity}{name}{key}");
    pem("CERTIFICATE", &format!("\x30\x48{fields}{algorithm}{bits}"))
}

#[test]
fn backup_has_the_signing_cas_until_they_expire() {
    let old = certificate("100101000000Z", "200101000000Z");
    let new = certificate("160901000000Z", "260901000000Z");
    let replaced = |path: &'static str| {
        if path.ends_with(".crt") {
            Some(Zeroizing::new(format!("{old}{new}").into_bytes()))
        } else {
            contents(path)
        }
    };
    let mut read = ClusterCas::read(replaced).unwrap();
    assert_eq!(read.kubernetes(), old);
    assert_eq!(read.issued_s(), Some(1_262_304_000));
    let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
    assert!(!read.remove_expired(at(1_577_836_799)));
    assert_eq!(read.files().count(), 8);
    assert!(read.remove_expired(at(1_577_836_800)));
    let left: Vec<_> = read.files().map(|(path, _)| path).collect();
    assert_eq!(left, ["sa.key", "sa.pub"]);
}
