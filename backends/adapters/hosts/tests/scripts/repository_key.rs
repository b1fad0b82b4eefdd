//! `scripts/kubernetes_release.sh`: apt gets the key of a repository only if it is the expected one.

use super::release::get_pinned;
use super::sandbox::program;
use std::fs;
use std::path::Path;

/// Created by `gpg --armor --export`.
pub(super) const KEY: &str = "\
-----BEGIN PGP PUBLIC KEY BLOCK-----

mDMEay62wBYJKwYBBAHaRw8BAQdAWU3mFKPLmmxJ0yey2j05vMZerJMPR8yWPKzw
iiK4pwW0A29uZYiQBBMWCAA4FiEEbvD1Uyv2GgtDeyMeuSpUMXtlpwMFAmsutsAC
GwMFCwkIBwIGFQoJCAsCBBYCAwECHgECF4AACgkQuSpUMXtlpwPsXwD+JI/uPv4C
xiqiGITuBvEbSgzOinHirAbYnqBIRwO4gIoA/0LxIa/utIbOo+23Sgv0SyxKnski
s1+EVEPBx4b3N30O
=NKRv
-----END PGP PUBLIC KEY BLOCK-----
";
/// As `gpg --show-keys` prints it.
pub(super) const FINGERPRINT: &str = "6EF0F5532BF61A0B437B231EB92A54317B65A703";

const OTHER_KEY: &str = "\
-----BEGIN PGP PUBLIC KEY BLOCK-----

mDMEay62wBYJKwYBBAHaRw8BAQdAYZmnPX4Bg2581X7MyQIN41ddbDDUT7IBdUbl
GIvhW1C0A3R3b4iQBBMWCAA4FiEEOHhTIbt18i2HARSImFoRYbvbpHwFAmsutsAC
GwMFCwkIBwIGFQoJCAsCBBYCAwECHgECF4AACgkQmFoRYbvbpHwF3gD+OVA5q89T
D5+G1JEDN2q6J2l+TLKI8YIiy/dNdeDk7IkA/iucHIS7IldeB9ZHdcOS/6RBYfU5
cC+dCdvmgvXaUOEG
=pHvM
-----END PGP PUBLIC KEY BLOCK-----
";
pub(super) const OTHER_FINGERPRINT: &str = "38785321BB75F22D87011488985A1161BBDBA47C";

/// Installs from a repository that serves this key. Returns the script's messages, and the key that apt gets.
fn install(sandbox: &Path, served: &str) -> (String, Option<String>) {
    fs::write(sandbox.join("served"), served).expect("the folder is ours");
    let curl = "while [ $# -gt 1 ]; do [ \"$1\" != -o ] || to=$2; shift; done
        cp \"$SANDBOX/served\" \"$to\"; printf 200";
    program(&sandbox.join("bin/curl"), curl);
    let apt = "cp \"${APT_CONFIG%/*}/key.asc\" \"$SANDBOX/trusted\"; exit 1";
    program(&sandbox.join("bin/apt-get"), apt);
    let output = get_pinned(sandbox, "repository", "https://example.com", FINGERPRINT);
    let message = String::from_utf8(output.stderr).expect("text");
    (message, fs::read_to_string(sandbox.join("trusted")).ok())
}

#[test]
fn expected_key_is_trusted() {
    let commented = KEY.replacen("-\n\n", "-\nVersion: GnuPG v1.4.5\n\n", 1);
    for served in [KEY, &commented, &KEY.replace('\n', "\r\n")] {
        let dir = tempfile::tempdir().unwrap();
        let (message, trusted) = install(dir.path(), served);
        assert_eq!(trusted.as_deref(), Some(KEY), "{message}");
    }
}

#[test]
fn other_keys_are_refused_also_beside_the_expected_one() {
    let both = format!("{KEY}{OTHER_KEY}");
    for (served, reason) in [
        (OTHER_KEY, OTHER_FINGERPRINT),
        (&both, "not exactly one"),
        (&KEY[..167], "not exactly one"),
        ("<html>Not found</html>", "not exactly one"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let (message, trusted) = install(dir.path(), served);
        assert!(message.contains(reason), "{message}");
        assert_eq!(trusted, None, "{served}");
    }
}
