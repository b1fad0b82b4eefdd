//! Finds the names of the encryption-at-rest keys that the values in a snapshot need. Does not read key material.
//!
//! A snapshot is a bbolt file, whose pages form B+ trees. The bucket `key` has a `KeyValue` message for each revision,
//! oldest first. Old revisions and free pages may name keys that no value needs any more, so searching the file for key
//! names is not enough.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// The prefix that an API server writes before an encrypted value. The key's name and a colon follow.
const ENCRYPTED_PREFIX: &[u8] = b"k8s:enc:secretbox:v1:";
/// The size of a page header, and of each element after it.
const HEADER_BYTES: usize = 16;
const BRANCH: u64 = 1;
const LEAF: u64 = 2;
const MAGIC: u64 = 0xED0C_DAED;
/// A tree depth that even the largest etcd database does not reach.
const MAX_DEPTH: u32 = 32;

/// Returns the names of the keys that the snapshot's current values are encrypted with.
///
/// # Errors
/// If the file cannot be read, or is not a database of etcd.
pub(crate) fn needed_keys(snapshot: &Path) -> io::Result<BTreeSet<String>> {
    let file = File::open(snapshot)?;
    // In a snapshot, the first page always describes the database.
    let mut meta = [0; 40];
    file.read_exact_at(&mut meta, 0)?;
    let page_bytes = read_number(&meta, 24, 4)?;
    if read_number(&meta, 16, 4)? != MAGIC || page_bytes < 512 {
        return Err(damaged());
    }
    let pages_left = file.metadata()?.len() / page_bytes;
    let mut database = Database {
        file,
        page_bytes,
        pages_left,
    };
    let mut bucket = None;
    let root = database.page(read_number(&meta, 32, 8)?)?;
    database.walk(&root, MAX_DEPTH, &mut |name, value| {
        if name == b"key" {
            bucket = Some(value.to_vec());
        }
        Ok(())
    })?;
    let bucket = bucket.ok_or_else(damaged)?;
    let tree = match read_number(&bucket, 0, 8)? {
        // A small tree has no page of its own.
        0 => bucket.get(HEADER_BYTES..).ok_or_else(damaged)?.to_vec(),
        page => database.page(page)?,
    };
    let mut encrypted = BTreeMap::new();
    database.walk(&tree, MAX_DEPTH, &mut |_, revision| {
        let name = field(revision, 1).ok_or_else(damaged)?;
        // The last revision of a deleted value contains only its name.
        match field(revision, 5).and_then(key_of) {
            Some(key) => encrypted.insert(name.to_vec(), key),
            None => encrypted.remove(name),
        };
        Ok(())
    })?;
    Ok(encrypted.into_values().collect())
}

fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "it is not an etcd database")
}

struct Database {
    file: File,
    page_bytes: u64,
    /// The number of pages that may still be read. This stops cycles in a corrupt file.
    pages_left: u64,
}

/// A callback for the key and value of an entry.
type EntryReader<'a> = dyn FnMut(&[u8], &[u8]) -> io::Result<()> + 'a;

impl Database {
    /// Reads a page and its overflow pages.
    fn page(&mut self, page_id: u64) -> io::Result<Vec<u8>> {
        let start = page_id.checked_mul(self.page_bytes).ok_or_else(damaged)?;
        let mut head = [0; HEADER_BYTES];
        self.file.read_exact_at(&mut head, start)?;
        let pages = read_number(&head, 12, 4)? + 1;
        self.pages_left = self.pages_left.checked_sub(pages).ok_or_else(damaged)?;
        let mut page = vec![0; (pages * self.page_bytes) as usize];
        self.file.read_exact_at(&mut page, start)?;
        Ok(page)
    }

    /// Calls `visit` with the key and value of every entry below a page, in order.
    fn walk(&mut self, page: &[u8], levels: u32, visit: &mut EntryReader<'_>) -> io::Result<()> {
        let levels = levels.checked_sub(1).ok_or_else(damaged)?;
        let (kind, count) = (read_number(page, 8, 2)?, read_number(page, 10, 2)? as usize);
        for element in (0..count).map(|index| HEADER_BYTES + index * 16) {
            match kind {
                BRANCH => {
                    let below = self.page(read_number(page, element + 8, 8)?)?;
                    self.walk(&below, levels, visit)?;
                }
                LEAF => {
                    let start = element + read_number(page, element + 4, 4)? as usize;
                    let key_len = read_number(page, element + 8, 4)? as usize;
                    let value_len = read_number(page, element + 12, 4)? as usize;
                    visit(
                        bytes(page, start, key_len)?,
                        bytes(page, start + key_len, value_len)?,
                    )?;
                }
                _ => return Err(damaged()),
            }
        }
        Ok(())
    }
}

fn bytes(all: &[u8], start: usize, length: usize) -> io::Result<&[u8]> {
    let found = all.get(start..).and_then(|rest| rest.get(..length));
    found.ok_or_else(damaged)
}

/// Reads a little-endian number of up to eight bytes.
fn read_number(all: &[u8], start: usize, length: usize) -> io::Result<u64> {
    let digits = bytes(all, start, length)?.iter().rev();
    Ok(digits.fold(0, |sum, byte| (sum << 8) | u64::from(*byte)))
}

/// Finds a length-delimited field in a protobuf message.
fn field(mut message: &[u8], field_number: u64) -> Option<&[u8]> {
    while !message.is_empty() {
        let tag = varint(&mut message)?;
        let value = varint(&mut message)?;
        match tag & 7 {
            0 => {}
            2 => {
                let (found, rest) = message.split_at_checked(value as usize)?;
                if tag >> 3 == field_number {
                    return Some(found);
                }
                message = rest;
            }
            _ => return None,
        }
    }
    None
}

/// Consumes a varint from the start of `message`.
fn varint(message: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (byte, rest) = message.split_first()?;
        *message = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

/// The name of the key with which a value is encrypted.
fn key_of(value: &[u8]) -> Option<String> {
    let named = value.strip_prefix(ENCRYPTED_PREFIX)?;
    let end = named.iter().position(|byte| *byte == b':')?;
    Some(String::from_utf8_lossy(&named[..end]).into_owned())
}

#[cfg(test)]
pub(crate) mod tests;
