//! `scripts/rbd.sh` on machines with and without the kernel module.

use std::process::Command;

#[test]
fn rbd_script_names_a_missing_module_and_continues() {
    let common = include_str!("../../scripts/common.sh");
    let check = include_str!("../../scripts/rbd.sh").replace("/sys/module", "/nonexistent");
    for loads in [true, false] {
        let script = format!("{common}\nmodprobe() {{ {loads}; }}\n{check}");
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{message}");
        assert_eq!(
            message.contains("module rbd is missing"),
            !loads,
            "{message}"
        );
    }
}
