//! Processes that are killed while they write.

use super::{initialised, open};
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::JournalEntry;
use quorate_state::{LockError, StoreError};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Runs in a child process until it is killed. Appends entries, and prints a line for each durable entry.
#[test]
#[ignore = "runs as a child process of another test"]
fn child_process_appends() {
    let Ok(dir) = std::env::var("QLIVE_APPENDS") else {
        // The test below starts this one as a child process, and kills it.
        return;
    };
    let mut store = open(Path::new(&dir)).unwrap();
    if store.journal().unwrap().is_empty() {
        store.append(&initialised()).unwrap();
    }
    for number in store.journal().unwrap().len().. {
        let machine = ResourceId::new(format!("shop/w/{number}"));
        let address = "10.88.0.1".parse().unwrap();
        store
            .append(&[JournalEntry::Allocated { machine, address }])
            .unwrap();
        println!("durable {}", number + 1);
    }
}

fn child(dir: &Path) -> Child {
    Command::new(std::env::current_exe().unwrap())
        .arg("process::child_process_appends")
        .args(["--exact", "--ignored", "--nocapture"])
        .env("QLIVE_APPENDS", dir)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

#[test]
fn killed_process_releases_the_lock_and_keeps_durable_entries() {
    let dir = tempfile::tempdir().unwrap();
    let mut durable = 0;
    for round in 0..12u64 {
        let mut child = child(dir.path());
        let output = BufReader::new(child.stdout.take().unwrap());
        let mut lines_read = 0u64;
        for line in output.lines() {
            let line = line.unwrap();
            let Some(number) = line.strip_prefix("durable ") else {
                continue;
            };
            durable = number.parse().unwrap();
            lines_read += 1;
            if lines_read == 1 {
                let Err(StoreError::Lock(LockError::Held { holder, .. })) = open(dir.path()) else {
                    panic!("a living process holds it");
                };
                assert_eq!(holder.unwrap().pid, child.id());
            }
            if lines_read == 1 + round * 2 {
                // Probably during the next write.
                std::thread::sleep(std::time::Duration::from_micros(round * 137));
                child.kill().unwrap();
            }
        }
        assert!(!child.wait().unwrap().success(), "it was killed");
        let store = open(dir.path()).expect("the lock went with it, and the file is whole");
        let stored = store.journal().unwrap().len();
        assert!(stored >= durable, "{stored} of {durable}");
        durable = stored;
    }
    assert!(durable > 50);
}
