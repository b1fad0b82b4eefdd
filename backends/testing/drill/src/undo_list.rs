//! The list of faults that still have to be undone. An entry is on disk before its fault starts, so that the next drill
//! finds it even after SIGKILL.
//!
//! The file has one JSON line for each entry, and another when the entry is undone. An incomplete line means that the
//! fault never started. The file is empty when nothing is left to undo. A lock on the file excludes other drills.

use crate::action::UndoAction;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

/// The list's file name in the state directory of a cluster.
const FILE_NAME: &str = "drill-undo.jsonl";

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum UndoLine {
    Pending {
        number: u64,
        undo: UndoAction,
    },
    Done {
        #[serde(rename = "kept")]
        undone: u64,
    },
}

/// Why the undo list cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum UndoListError {
    /// Another drill has locked the list.
    #[error("{path}: another drill is running on this cluster", path = path.display())]
    Locked {
        /// The path of the list.
        path: PathBuf,
    },
    /// A line is not a valid entry.
    #[error("{path}, line {line}: {why}; nothing was undone", path = path.display())]
    Unreadable {
        /// The path of the list.
        path: PathBuf,
        /// The line number, starting at 1.
        line: usize,
        /// The parser's error.
        why: String,
    },
    /// The file cannot be read or written.
    #[error("{path}: {source}", path = path.display())]
    Disk {
        /// The path of the list.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
}

/// The faults that still have to be undone.
#[derive(Debug)]
pub struct UndoList {
    path: PathBuf,
    file: File,
    pending: BTreeMap<u64, UndoAction>,
    next_number: u64,
}

impl Drop for UndoList {
    fn drop(&mut self) {
        // Unlock explicitly: a child process that another thread is just starting has a copy of the file descriptor,
        // which would keep the lock.
        let _ = self.file.unlock();
    }
}

impl UndoList {
    /// Opens and locks the list of a state directory, which must exist.
    ///
    /// # Errors
    /// See [`UndoListError`].
    pub fn open(state_dir: &Path) -> Result<Self, UndoListError> {
        let path = state_dir.join(FILE_NAME);
        let disk_error = |source| UndoListError::Disk {
            path: path.clone(),
            source,
        };
        let mut options = OpenOptions::new();
        options.read(true).append(true).create(true);
        let mut file = options.open(&path).map_err(disk_error)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(UndoListError::Locked { path }),
            Err(TryLockError::Error(source)) => return Err(disk_error(source)),
        }
        // The file's directory entry must be durable too.
        File::open(state_dir)
            .and_then(|dir| dir.sync_all())
            .map_err(disk_error)?;
        let mut text = String::new();
        file.read_to_string(&mut text).map_err(disk_error)?;
        let (pending, next_number) = parse_entries(&path, &text)?;
        if pending.is_empty() {
            // Other commands treat any content as an unfinished drill.
            file.set_len(0).map_err(disk_error)?;
        } else if !text.ends_with('\n') {
            // Terminate the incomplete line, so that the next entry starts on a new one.
            file.write_all(b"\n").map_err(disk_error)?;
        }
        Ok(Self {
            path,
            file,
            pending,
            next_number,
        })
    }

    /// Returns the entries that still have to be undone, latest first.
    #[must_use]
    pub fn pending(&self) -> Vec<(u64, UndoAction)> {
        let entries = self.pending.iter().rev();
        entries
            .map(|(number, undo)| (*number, undo.clone()))
            .collect()
    }

    /// Adds an entry, which is durable when this returns. Returns its number.
    ///
    /// # Errors
    /// The entry could not be written and synced. The caller must then not inject the fault.
    pub fn add(&mut self, undo: &UndoAction) -> Result<u64, UndoListError> {
        let number = self.next_number;
        self.write(&UndoLine::Pending {
            number,
            undo: undo.clone(),
        })?;
        self.next_number += 1;
        self.pending.insert(number, undo.clone());
        Ok(number)
    }

    /// Removes an entry that has been undone.
    ///
    /// # Errors
    /// The removal cannot be written. The entry will then be undone again, which is harmless.
    ///
    /// # Panics
    /// If there is no such entry.
    pub fn remove(&mut self, number: u64) -> Result<(), UndoListError> {
        assert!(
            self.pending.contains_key(&number),
            "{number} is on the list"
        );
        self.write(&UndoLine::Done { undone: number })?;
        self.pending.remove(&number);
        if self.pending.is_empty() {
            let emptied = self.file.set_len(0).and_then(|()| self.file.rewind());
            emptied.map_err(|source| self.disk_error(source))?;
        }
        Ok(())
    }

    fn write(&mut self, line: &UndoLine) -> Result<(), UndoListError> {
        let mut text = serde_json::to_string(line).expect("an entry is plain data");
        text.push('\n');
        let written = self.file.write_all(text.as_bytes());
        let written = written.and_then(|()| self.file.sync_all());
        written.map_err(|source| self.disk_error(source))
    }

    fn disk_error(&self, source: io::Error) -> UndoListError {
        UndoListError::Disk {
            path: self.path.clone(),
            source,
        }
    }
}

fn parse_entries(
    path: &Path,
    text: &str,
) -> Result<(BTreeMap<u64, UndoAction>, u64), UndoListError> {
    let mut pending = BTreeMap::new();
    let mut next_number = 0;
    let complete_len = text.rfind('\n').map_or(0, |end| end + 1);
    for (index, line) in text[..complete_len].lines().enumerate() {
        match serde_json::from_str(line) {
            Ok(UndoLine::Pending { number, undo }) => {
                next_number = next_number.max(number + 1);
                pending.insert(number, undo);
            }
            Ok(UndoLine::Done { undone }) => {
                pending.remove(&undone);
            }
            // An incomplete line from a crash, which the next drill terminated with a newline.
            Err(error) if error.is_eof() => {}
            Err(error) => {
                return Err(UndoListError::Unreadable {
                    path: path.to_owned(),
                    line: index + 1,
                    why: error.to_string(),
                });
            }
        }
    }
    Ok((pending, next_number))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::{HostProcess, LocalDomain};
    use std::process::{Command, Stdio};

    fn start(name: &str) -> UndoAction {
        UndoAction::StartMachine(LocalDomain {
            uri: "lxc:///".to_owned(),
            name: name.to_owned(),
            container: true,
        })
    }

    #[test]
    fn pending_lists_entries_until_removed_latest_first() {
        let dir = tempfile::tempdir().unwrap();
        let mut list = UndoList::open(dir.path()).unwrap();
        let first = list.add(&start("a")).unwrap();
        let second = list.add(&start("b")).unwrap();
        drop(list);
        let mut list = UndoList::open(dir.path()).unwrap();
        let both = vec![(second, start("b")), (first, start("a"))];
        assert_eq!(list.pending(), both);
        list.remove(second).unwrap();
        drop(list);
        let mut list = UndoList::open(dir.path()).unwrap();
        assert_eq!(list.pending(), [(first, start("a"))]);
        list.remove(first).unwrap();
        assert_eq!(
            std::fs::read_to_string(dir.path().join(FILE_NAME)).unwrap(),
            ""
        );
        let third = list.add(&start("c")).unwrap();
        assert!(third > second, "numbers are not given twice");
    }

    #[test]
    fn open_ignores_a_truncated_last_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE_NAME);
        let mut list = UndoList::open(dir.path()).unwrap();
        list.add(&start("a")).unwrap();
        drop(list);
        let whole = std::fs::read_to_string(&path).unwrap();
        for length in 1..whole.len() - 1 {
            std::fs::write(&path, format!("{whole}{}", &whole[..length])).unwrap();
            let mut list = UndoList::open(dir.path()).unwrap();
            assert_eq!(list.pending(), [(0, start("a"))]);
            list.add(&start("b")).unwrap();
            drop(list);
            let list = UndoList::open(dir.path()).unwrap();
            assert_eq!(list.pending().len(), 2, "after {length} bytes");
        }
        std::fs::write(&path, "{\"number\":1}\n").unwrap();
        let error = UndoList::open(dir.path()).unwrap_err().to_string();
        assert!(error.contains("line 1"), "{error}");
    }

    /// Lines as earlier releases wrote them, one for each kind.
    #[test]
    fn open_reads_entries_of_earlier_releases() {
        let at = r#""at":{"machine":"q/cp-a/1","container":null}"#;
        let undo = [
            r#""do":"start","uri":"lxc:///","name":"a","container":true"#.to_owned(),
            r#""do":"resume","uri":"lxc:///","name":"a","container":true"#.to_owned(),
            r#""do":"await","machine":"q/cp-a/1""#.to_owned(),
            format!(r#""do":"raze",{at},"key":"k""#),
            format!(r#""do":"mend",{at},"key":"k","own":"10.0.0.1""#),
            r#""do":"thaw","pid":1,"began":2"#.to_owned(),
            format!(r#""do":"back",{at},"process":"etcd""#),
            format!(r#""do":"go",{at},"process":"kubelet","key":"k""#),
        ];
        let lines = undo.iter().enumerate();
        let line = |(number, undo)| format!("{{\"number\":{number},\"undo\":{{{undo}}}}}\n");
        let text: String = lines.map(line).collect();
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(FILE_NAME), &text).unwrap();
        let mut list = UndoList::open(dir.path()).unwrap();
        let pending: Vec<UndoAction> = list.pending().into_iter().map(|(_, undo)| undo).collect();
        assert_eq!(pending.len(), undo.len());
        for action in pending.iter().rev() {
            list.add(action).unwrap();
        }
        let written = std::fs::read_to_string(dir.path().join(FILE_NAME)).unwrap();
        let (old, new) = written.split_at(text.len());
        let undo = |line: &str| line.split_once(',').unwrap().1.to_owned();
        let (old, new) = (old.lines().map(undo), new.lines().map(undo));
        assert!(old.eq(new), "{written}");
    }

    #[test]
    fn open_refuses_a_list_that_is_in_use() {
        let dir = tempfile::tempdir().unwrap();
        let _held = UndoList::open(dir.path()).unwrap();
        let refused = UndoList::open(dir.path()).unwrap_err();
        assert!(matches!(refused, UndoListError::Locked { .. }), "{refused}");
    }

    /// The child process of the next test.
    #[test]
    #[ignore = "another test runs it"]
    fn child_adds_an_entry_and_waits() {
        let Some(dir) = std::env::var_os("QUORATE_TEST_UNDO_LIST") else {
            return;
        };
        let mut list = UndoList::open(Path::new(&dir)).unwrap();
        let undo = UndoAction::ResumeHostProcess(HostProcess {
            pid: 1,
            start_time: 2,
        });
        list.add(&undo).unwrap();
        std::fs::write(Path::new(&dir).join("added"), "").unwrap();
        std::thread::sleep(std::time::Duration::from_secs(60));
    }

    #[test]
    fn entries_survive_sigkill() {
        let dir = tempfile::tempdir().unwrap();
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args([
                "--exact",
                "--include-ignored",
                "undo_list::tests::child_adds_an_entry_and_waits",
            ])
            .env("QUORATE_TEST_UNDO_LIST", dir.path())
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let added = dir.path().join("added");
        quorate_testing::wait_until("the child added its entry", || added.exists());
        child.kill().unwrap();
        child.wait().unwrap();
        let list = UndoList::open(dir.path()).unwrap();
        let undo = UndoAction::ResumeHostProcess(HostProcess {
            pid: 1,
            start_time: 2,
        });
        assert_eq!(list.pending(), [(0, undo)]);
    }
}
