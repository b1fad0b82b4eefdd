//! `scripts/install_standby.sh`, with stand-ins for systemd.

use super::sandbox::{program, run_in};
use std::fs;
use std::process::Command;

const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\nopt=$PWD\nvar=$PWD/var\ncheck_prepared() { :; }\nsystemd() { :; }\nsha256() { echo same; }\n",
    include_str!("../../scripts/programs.sh"),
    include_str!("../../scripts/standby_lib.sh"),
    "\nstandby_unit=$PWD/unit\n",
    include_str!("../../scripts/install_standby.sh"),
);

#[test]
fn update_without_the_directory_keeps_the_home_and_its_digest() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    for name in ["systemctl", "systemd-run", "quorate-standby"] {
        program(&sandbox.join("bin").join(name), "");
    }
    fs::write(sandbox.join("environment"), "TOKEN=1").unwrap();
    let install = |identity: &str, home: &str| {
        let variables = [
            ("Q_PROGRAMS", "* same"),
            ("Q_ROLE", "standby"),
            ("Q_PRINT", "1"),
            ("Q_STATE", "s3://a"),
            ("Q_STANDBY", identity),
            ("Q_HOME", home),
        ];
        run_in(sandbox, SCRIPT, &variables)
    };
    assert_eq!(install("1.0 ", "").status.code(), Some(65), "it is new");
    let request = String::from_utf8(install("1.0 digest", "same").stdout).unwrap();
    let archive = request.trim().strip_prefix("wants home ").unwrap();
    let mut tar = Command::new("tar");
    tar.args(["-czf", archive, "environment"])
        .current_dir(sandbox);
    assert!(tar.status().unwrap().success());
    for (identity, home) in [("1.0 digest", "same"), ("2.0 ", "")] {
        let output = install(identity, home);
        assert!(output.status.success(), "{output:?}");
    }
    assert!(!fs::exists(archive).unwrap());
    let read = |name| fs::read_to_string(sandbox.join(name)).unwrap();
    assert_eq!(read("var/standby-home/environment"), "TOKEN=1");
    assert!(sandbox.join("var/standby-home/.quorate").is_symlink());
    assert!(read("unit").starts_with("# Has: 2.0 digest\n"));
}
