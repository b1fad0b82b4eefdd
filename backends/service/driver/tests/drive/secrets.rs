//! The state has no secrets, neither from the environment nor from the manifest.

use super::world::{CallFate, run, tempdir, world};
use quorate_reconcile::engine::Mode;
use quorate_state::StateStore;
use std::path::Path;
use std::process::Command;

/// Every byte of every file below.
fn bytes(dir: &Path) -> Vec<(std::path::PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(bytes(&path));
        } else {
            let content = std::fs::read(&path).unwrap();
            found.push((path, content));
        }
    }
    found
}

fn holds(content: &[u8], text: &str) -> bool {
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
        // The test below starts this one as a child process. Without that there is no secret.
        return;
    };
    let world = world(move |_, nth| {
        let presented = std::env::var("QLIVE_TOKEN").expect("the adapter finds its credentials");
        assert_eq!(presented, token);
        match nth {
            2 => CallFate::Fault(quorate_model::call::ErrorClass::Retryable),
            3 => CallFate::DoneAndLost,
            _ => CallFate::Fine,
        }
    });
    run(Path::new(&dir), &world, Mode::Apply).unwrap();
    run(Path::new(&dir), &world, Mode::Apply).unwrap();
    let export = StateStore::open_read_only(Path::new(&dir))
        .unwrap()
        .export()
        .unwrap();
    std::fs::write(Path::new(&dir).join("export.json"), export.to_text()).unwrap();
    run(Path::new(&dir), &world, Mode::Destroy).unwrap();
    println!(
        "{:?} {world:?}",
        StateStore::open_read_only(Path::new(&dir)).unwrap()
    );
}

#[test]
fn secret_is_in_no_file_and_no_output() {
    let dir = tempdir().unwrap();
    let child = Command::new(std::env::current_exe().unwrap())
        .args([
            "secrets::run_with_a_secret",
            "--exact",
            "--ignored",
            "--nocapture",
        ])
        .env("QLIVE_DIR", dir.path())
        .env("QLIVE_TOKEN", SECRET)
        .output()
        .unwrap();
    assert!(child.status.success(), "{child:?}");
    let mut places = bytes(dir.path());
    assert!(places.len() >= 3, "state, lock, export");
    places.push(("stdout".into(), child.stdout));
    places.push(("stderr".into(), child.stderr));
    for (path, content) in &places {
        assert!(
            !holds(content, SECRET),
            "the secret is in {}",
            path.display()
        );
    }
    let named = places
        .iter()
        .filter(|(_, content)| holds(content, "QLIVE_TOKEN"));
    assert!(
        named.count() >= 2,
        "the state has the name of the variable, so the search works"
    );
}
