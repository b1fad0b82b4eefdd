//! Runs the cases of `cases.sh`, which use the real restic.

use std::process::Command;

fn run(case: &str) {
    if ["restic", "jq"]
        .iter()
        .any(|it| Command::new(it).arg("--help").output().is_err())
    {
        return quorate_testing::skip("restic or jq is not installed");
    }
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/src/volume_backups/cases.sh");
    let output = Command::new("bash").args([script, case]).output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

#[test]
#[ignore = "needs restic and jq"]
fn restore_has_the_files_and_overwrites_nothing() {
    run("restore_has_the_files_and_overwrites_nothing");
}

#[test]
#[ignore = "needs restic and jq"]
fn wrong_password_full_disk_and_damage_restore_nothing() {
    run("wrong_password_full_disk_and_damage_restore_nothing");
}

#[test]
#[ignore = "needs restic and jq"]
fn timer_makes_one_backup_in_each_interval() {
    run("timer_makes_one_backup_in_each_interval");
}

#[test]
#[ignore = "needs restic and jq"]
fn retention_spares_the_backups_of_an_earlier_claim() {
    run("retention_spares_the_backups_of_an_earlier_claim");
}

#[test]
#[ignore = "needs restic and jq"]
fn commands_run_around_the_copy_of_a_directory() {
    run("commands_run_around_the_copy_of_a_directory");
}

#[test]
#[ignore = "needs restic and jq"]
fn failed_command_leaves_no_backup() {
    run("failed_command_leaves_no_backup");
}

#[test]
#[ignore = "needs restic and jq"]
fn directory_outside_of_the_volume_is_refused() {
    run("directory_outside_of_the_volume_is_refused");
}

#[test]
#[ignore = "needs restic and jq"]
fn volume_that_is_released_during_the_copy_leaves_no_backup() {
    run("volume_that_is_released_during_the_copy_leaves_no_backup");
}

#[test]
#[ignore = "needs restic and jq"]
fn files_that_change_during_the_copy_are_reported() {
    run("files_that_change_during_the_copy_are_reported");
}

#[test]
#[ignore = "needs restic and jq"]
fn fenced_excluded_and_database_volumes_are_not_copied() {
    run("fenced_excluded_and_database_volumes_are_not_copied");
}

#[test]
#[ignore = "needs restic and jq"]
fn etcd_is_backed_up_only_with_claims_and_a_valid_checksum() {
    run("etcd_is_backed_up_only_with_claims_and_a_valid_checksum");
}
