//! Key rotation, simulated on several control plane nodes.

use super::*;

fn key(created_s: u64) -> EncryptionKey {
    EncryptionKey {
        name: format!("key{created_s}"),
        secret: format!("secret{created_s}="),
    }
}

fn state(in_clear: bool, keys: &[u64]) -> KeyFileState {
    KeyFileState {
        file: Some(KeyFile {
            in_clear,
            keys: keys.iter().copied().map(key).collect(),
        }),
        in_use: true,
        encrypted_with: None,
    }
}

#[test]
fn key_file_reads_what_it_writes() {
    for in_clear in [true, false] {
        let file = state(in_clear, &[1_766_300_000, 1_700_000_000])
            .file
            .unwrap();
        let text = file.to_string();
        assert_eq!(KeyFile::parse(&text), Some(file));
        let read = quorate_manifest::yaml::parse(text.as_bytes());
        assert!(read.diagnostics.is_empty(), "{text}");
        let decoded: serde_json::Value =
            quorate_manifest::yaml::decode(&read.documents[0]).expect("it is YAML");
        let providers = decoded["resources"][0]["providers"].as_array().unwrap();
        assert_eq!(providers.len(), 2, "{text}");
        let encrypting = usize::from(in_clear);
        assert_eq!(
            providers[encrypting]["secretbox"]["keys"][0]["name"],
            "key1766300000"
        );
    }
    assert_eq!(KeyFile::parse(""), None);
    assert_eq!(KeyFile::parse("- name: a\n"), None);
}

#[test]
fn secrets_of_keys_stay_out_of_debug() {
    let shown = format!("{:?}", state(false, &[7]));
    assert!(
        shown.contains("key7") && !shown.contains("secret7"),
        "{shown}"
    );
}

/// Whether every API server can read what any of them writes.
fn is_readable(states: &[KeyFileState]) -> bool {
    let files = || states.iter().filter_map(|state| state.file.as_ref());
    files().all(|writer| {
        let first = writer.keys.first().filter(|_| !writer.in_clear);
        first.is_none_or(|key| files().all(|reader| reader.keys.contains(key)))
    })
}

/// Executes all steps, one control plane node at a time, and returns their names.
fn settle(states: &mut [KeyFileState], in_clear: bool) -> Vec<String> {
    let mut steps = Vec::new();
    for _ in 0..20 {
        match next_step(states, in_clear) {
            KeyStep::Done => return steps,
            KeyStep::Wait => states.iter_mut().for_each(|state| state.in_use = true),
            KeyStep::Write(files) => {
                steps.push(format!("write {}", files.len()));
                for (at, file) in files {
                    states[at].file = Some(file);
                    states[at].in_use = false;
                    assert!(is_readable(states), "{states:?}");
                }
            }
            KeyStep::Rewrite(first) => {
                steps.push(format!("rewrite {first}"));
                states[0].encrypted_with = Some(first);
            }
            KeyStep::Mark(machines, first) => {
                steps.push(format!("mark {}", machines.len()));
                for at in machines {
                    states[at].encrypted_with = Some(first.clone());
                }
            }
        }
    }
    panic!("no end: {steps:?}")
}

#[test]
fn encryption_starts_when_every_api_server_has_the_key() {
    let mut states = vec![state(true, &[10]), state(true, &[10]), state(true, &[10])];
    states[2].file = None;
    assert_eq!(
        next_step(&states, false),
        KeyStep::Done,
        "one is not updated yet"
    );
    states[2] = state(true, &[10]);
    let steps = settle(&mut states, false);
    assert_eq!(steps, ["write 3", "rewrite key10", "mark 2"]);
    assert_eq!(settle(&mut states, false), [""; 0]);

    let steps = settle(&mut states, true);
    assert_eq!(steps, ["write 3", "rewrite identity", "mark 2"]);
}

#[test]
fn new_key_is_known_everywhere_before_it_encrypts() {
    let mut states = vec![state(false, &[40, 30, 20]); 3];
    for state in &mut states {
        state.encrypted_with = Some("key40".to_owned());
    }
    // The first control plane node has generated a new key.
    let file = states[0].file.as_mut().unwrap();
    file.keys.push(key(50));
    let steps = settle(&mut states, false);
    assert_eq!(steps, ["write 2", "write 3", "rewrite key50", "mark 2"]);
    let keys = [50, 40, 30].map(key);
    assert!(
        states
            .iter()
            .all(|state| state.file.as_ref().unwrap().keys == keys)
    );
}

#[test]
fn key_stays_until_no_secret_needs_it() {
    for mark in [None, Some("key20".to_owned())] {
        let mut states = vec![state(false, &[50, 40, 30, 20]); 3];
        for state in &mut states {
            state.encrypted_with.clone_from(&mark);
        }
        let steps = settle(&mut states, false);
        assert_eq!(steps, ["rewrite key50", "mark 2", "write 3"]);
        let keys = &states[0].file.as_ref().unwrap().keys;
        assert_eq!(*keys, [50, 40, 30].map(key));
    }
}

#[test]
fn interrupted_steps_continue() {
    // Only one control plane writes with the new key so far.
    let mut states = vec![state(false, &[50, 40]), state(false, &[40, 50])];
    assert_eq!(
        settle(&mut states, false),
        ["write 1", "rewrite key50", "mark 1"]
    );
}
