//! The state has no secrets, neither from the environment nor from the manifest.

use super::world::{CallBehavior, read_state, run, tempdir, world};
use quorate_reconcile::engine::Mode;
use std::path::Path;
use std::process::Command;

/// The path and content of every file below `dir`.
fn read_files(dir: &Path) -> Vec<(std::path::PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(read_files(&path));
        } else {
            let content = std::fs::read(&path).unwrap();
            found.push((path, content));
        }
    }
    found
}

fn contains(content: &[u8], text: &str) -> bool {
    content
        .windows(text.len())
        .any(|part| part == text.as_bytes())
}

const SECRET: &str = "qlive-7f3a-not-for-any-file";

/// Runs in a child process: applies and destroys a cluster whose adapter needs a secret for every
/// call.
#[test]
#[ignore = "runs as a child process of another test"]
fn run_with_a_secret() {
    let (Ok(dir), Ok(token)) = (std::env::var("QLIVE_DIR"), std::env::var("QLIVE_TOKEN")) else {
        // The test below starts this test as a child process. Otherwise there is no secret.
        return;
    };
    let world = world(move |_, nth| {
        let presented = std::env::var("QLIVE_TOKEN").expect("the adapter finds its credentials");
        assert_eq!(presented, token);
        match nth {
            2 => CallBehavior::Fault(quorate_model::call::ErrorClass::Retryable),
            3 => CallBehavior::DoneAndLost,
            _ => CallBehavior::Fine,
        }
    });
    let dir = Path::new(&dir);
    run(dir, &world, Mode::Apply).unwrap();
    run(dir, &world, Mode::Apply).unwrap();
    let export = read_state(dir).export().unwrap();
    std::fs::write(dir.join("export.json"), export.to_text()).unwrap();
    run(dir, &world, Mode::Destroy).unwrap();
    println!("{:?} {world:?}", read_state(dir));
}

#[test]
fn secret_is_in_no_file_and_no_output() {
    let dir = tempdir();
    let child = Command::new(std::env::current_exe().unwrap())
        .arg("secrets::run_with_a_secret")
        .args(["--exact", "--ignored", "--nocapture"])
        .env("QLIVE_DIR", dir.path())
        .env("QLIVE_TOKEN", SECRET)
        .output()
        .unwrap();
    assert!(child.status.success(), "{child:?}");
    let mut outputs = read_files(dir.path());
    assert!(outputs.len() >= 3, "state, lock, export");
    outputs.push(("stdout".into(), child.stdout));
    outputs.push(("stderr".into(), child.stderr));
    for (path, content) in &outputs {
        assert!(
            !contains(content, SECRET),
            "the secret is in {}",
            path.display()
        );
    }
    let named = outputs
        .iter()
        .filter(|(_, content)| contains(content, "QLIVE_TOKEN"));
    assert!(
        named.count() >= 2,
        "the state has the name of the variable, so the search works"
    );
}
