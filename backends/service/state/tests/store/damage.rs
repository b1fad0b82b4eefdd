//! Damaged files, and files of newer versions and other programs.

use super::{create_filled_state, open};
use quorate_state::{StateStore, StoreError};
use rusqlite::Connection;
use std::fs;
use std::path::Path;

/// A name, a change that makes the file unusable, a test of the error, and a part of the error's message.
type DamageCase = (
    &'static str,
    fn(&Path),
    fn(&StoreError) -> bool,
    &'static str,
);

pub(crate) fn sql(file: &Path, sql: &str) {
    Connection::open(file).unwrap().execute_batch(sql).unwrap();
}

fn overwrite(file: &Path, at: usize, bytes: &[u8]) {
    let mut content = fs::read(file).unwrap();
    content[at..at + bytes.len()].copy_from_slice(bytes);
    fs::write(file, content).unwrap();
}

const DAMAGE: [DamageCase; 11] = [
    (
        "newer",
        |file| sql(file, "PRAGMA user_version = 3"),
        |error| {
            matches!(
                error,
                StoreError::Newer {
                    found: 3,
                    supported: 2,
                    ..
                }
            )
        },
        "use the newer",
    ),
    (
        "of another program",
        |file| sql(file, "PRAGMA application_id = 1"),
        |error| matches!(error, StoreError::Foreign { .. }),
        "is not a Quorate state",
    ),
    (
        "no database",
        |file| fs::write(file, "name: shop\n".repeat(100)).unwrap(),
        |error| matches!(error, StoreError::Foreign { .. }),
        "is not a Quorate state",
    ),
    (
        "empty",
        |file| fs::write(file, "").unwrap(),
        |error| matches!(error, StoreError::Corrupt { .. }),
        "it is incomplete",
    ),
    (
        "cut off",
        |file| {
            let content = fs::read(file).unwrap();
            fs::write(file, &content[..content.len() / 2]).unwrap();
        },
        |error| matches!(error, StoreError::Corrupt { .. }),
        "import",
    ),
    (
        "with a broken page",
        |file| overwrite(file, 4096, &[0xA5; 512]),
        |error| matches!(error, StoreError::Corrupt { .. }),
        "import",
    ),
    (
        "with a changed entry",
        |file| {
            sql(
                file,
                "UPDATE journal SET entry = replace(entry, '7', '8') WHERE seq = 1",
            )
        },
        |error| matches!(error, StoreError::Corrupt { .. }),
        "entry 1 of the journal does not match its checksum",
    ),
    (
        "without an entry in the middle",
        |file| sql(file, "DELETE FROM journal WHERE seq = 2"),
        |error| matches!(error, StoreError::Corrupt { .. }),
        "entry 2 of the journal is missing",
    ),
    (
        "without its last entry",
        |file| sql(file, "DELETE FROM journal WHERE seq = 3"),
        |error| matches!(error, StoreError::Corrupt { .. }),
        "should have 3 entries and has 2",
    ),
    (
        "without a table",
        |file| sql(file, "DROP TABLE journal"),
        |error| matches!(error, StoreError::Sql { .. }),
        "journal",
    ),
    (
        "without its lineage",
        |file| sql(file, "DELETE FROM meta WHERE key = 'lineage'"),
        |error| matches!(error, StoreError::Corrupt { .. }),
        "its lineage is missing",
    ),
];

#[test]
fn open_refuses_newer_foreign_and_damaged_files() {
    for (name, damage, expected, message) in DAMAGE {
        let dir = tempfile::tempdir().unwrap();
        let file = create_filled_state(dir.path());
        damage(&file);
        let before = fs::read(&file).unwrap();
        let errors = [
            open(dir.path()).unwrap_err(),
            StateStore::open_read_only(dir.path()).unwrap_err(),
        ];
        for error in errors {
            assert!(expected(&error), "{name}: {error:?}");
            let text = error.to_string();
            assert!(text.contains(message), "{name}: {text}");
            assert!(text.contains(&file.display().to_string()), "{name}: {text}");
        }
        assert!(
            fs::read(&file).unwrap() == before,
            "{name}: the file was changed"
        );
        let mut left: Vec<_> = fs::read_dir(dir.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        left.sort();
        assert_eq!(left, ["lock", "state.db"], "{name}");
    }
}
