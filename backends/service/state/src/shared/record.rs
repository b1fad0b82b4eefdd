//! One record of a shared state: the pages of the SQLite file that a transaction has changed.
//!
//! A line of JSON names the writer and the pages that follow, which are compressed with zlib. Records are independent
//! of the SQL schema: applying the records in order reproduces the file byte for byte.

use crate::lock::LockHolder;
use flate2::Compression;
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;
use serde::{Deserialize, Serialize};
use std::io::{Read as _, Write as _};

const FORMAT: &str = "quorate.dev/state-log";
const VERSION: u32 = 1;
/// SQLite's default page size, which every state uses.
const PAGE_BYTES: usize = 4096;
/// A record that claims a larger file is treated as damaged.
const MAX_FILE_BYTES: u64 = 4 << 30;

/// The period from one takeover to the next, and its writer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LockTerm {
    /// Increases with every takeover.
    pub(super) number: u64,
    /// A random ID by which a process recognizes its own records.
    pub(super) writer: String,
    pub(super) holder: LockHolder,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct RecordHeader {
    format: String,
    version: u32,
    term: LockTerm,
    /// The length of the file after this record.
    bytes: u64,
    /// The zero-based numbers of the pages that follow, or `None` if the whole file follows.
    pages: Option<Vec<u32>>,
    /// CRC-32 of the file after this record.
    sum: u32,
}

/// Why a record cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RecordError {
    #[error("it has version {0}: use a newer release of Quorate")]
    Newer(u32),
    #[error("{0}")]
    Damaged(&'static str),
}

/// Encodes a record that changes `before` into `after`. Without `before`, the record contains the whole file.
pub(super) fn encode(term: &LockTerm, before: Option<&[u8]>, after: &[u8]) -> Vec<u8> {
    let pages = before.map(|before| changed_pages(before, after));
    let header = RecordHeader {
        format: FORMAT.to_owned(),
        version: VERSION,
        term: term.clone(),
        bytes: after.len() as u64,
        pages: pages.clone(),
        sum: checksum(after),
    };
    let mut record = serde_json::to_vec(&header).expect("a header is plain data");
    record.push(b'\n');
    let mut encoder = ZlibEncoder::new(record, Compression::default());
    let mut compress = |bytes: &[u8]| encoder.write_all(bytes).expect("memory takes it");
    match pages {
        None => compress(after),
        Some(pages) => pages
            .iter()
            .for_each(|page| compress(page_of(after, *page))),
    }
    encoder.finish().expect("memory takes it")
}

/// Applies a record to a file. Returns the term in which the record was written.
pub(super) fn apply(record: &[u8], file: &mut Vec<u8>) -> Result<LockTerm, RecordError> {
    let damaged = RecordError::Damaged;
    let header_end = record.iter().position(|byte| *byte == b'\n');
    let header_end = header_end.ok_or(damaged("it is incomplete"))?;
    let (line, compressed) = (&record[..header_end], &record[header_end + 1..]);
    let raw: serde_json::Value =
        serde_json::from_slice(line).map_err(|_| damaged("it is not a state record"))?;
    if raw["format"] != FORMAT {
        return Err(damaged("it is not a state record"));
    }
    if let Some(newer) = raw["version"].as_u64().filter(|v| *v > u64::from(VERSION)) {
        return Err(RecordError::Newer(newer as u32));
    }
    let header: RecordHeader =
        serde_json::from_value(raw).map_err(|_| damaged("its first line is invalid"))?;
    if header.bytes > MAX_FILE_BYTES {
        return Err(damaged("its file is too large"));
    }
    let mut content = Vec::new();
    let mut decoder = ZlibDecoder::new(compressed).take(header.bytes + 1);
    let read = decoder.read_to_end(&mut content);
    read.map_err(|_| damaged("it cannot be unpacked"))?;
    match header.pages {
        None => *file = content,
        Some(pages) => {
            file.resize(header.bytes as usize, 0);
            let mut rest = &content[..];
            for page in pages {
                let offset = page as usize * PAGE_BYTES;
                let length = PAGE_BYTES.min(file.len().saturating_sub(offset));
                if length == 0 || rest.len() < length {
                    return Err(damaged("a page is missing"));
                }
                file[offset..offset + length].copy_from_slice(&rest[..length]);
                rest = &rest[length..];
            }
        }
    }
    if file.len() as u64 != header.bytes || checksum(file) != header.sum {
        return Err(damaged("its checksum does not match"));
    }
    Ok(header.term)
}

fn changed_pages(before: &[u8], after: &[u8]) -> Vec<u32> {
    let count = after.len().div_ceil(PAGE_BYTES) as u32;
    let changed = |page: &u32| {
        let offset = *page as usize * PAGE_BYTES;
        let new = page_of(after, *page);
        before.get(offset..offset + new.len()) != Some(new)
    };
    (0..count).filter(changed).collect()
}

fn page_of(file: &[u8], page: u32) -> &[u8] {
    let offset = page as usize * PAGE_BYTES;
    &file[offset..(offset + PAGE_BYTES).min(file.len())]
}

fn checksum(bytes: &[u8]) -> u32 {
    let mut sum = flate2::Crc::new();
    sum.update(bytes);
    sum.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn term() -> LockTerm {
        LockTerm {
            number: 3,
            writer: "ab".to_owned(),
            holder: LockHolder::for_this_process("quorate test"),
        }
    }

    #[test]
    fn apply_reproduces_the_file_that_encode_was_given() {
        let term = term();
        let mut before = vec![7; 5 * PAGE_BYTES];
        for change in [
            (0, 1),
            (PAGE_BYTES, 2),
            (4 * PAGE_BYTES + 9, 3),
            (2 * PAGE_BYTES, 0),
        ] {
            let mut after = before.clone();
            after[change.0] ^= change.1;
            let mut file = before.clone();
            let record = encode(&term, Some(&before), &after);
            assert!(record.len() < PAGE_BYTES, "only the changed page is in it");
            assert_eq!(apply(&record, &mut file), Ok(term.clone()));
            assert!(file == after);
            before = after;
        }
        for length in [9 * PAGE_BYTES, 2 * PAGE_BYTES, 0, PAGE_BYTES + 100] {
            let after: Vec<u8> = (0..length).map(|offset| (offset / 100) as u8).collect();
            for known in [None, Some(&before[..])] {
                let mut file = before.clone();
                let record = encode(&term, known, &after);
                assert_eq!(apply(&record, &mut file), Ok(term.clone()));
                assert!(file == after, "{length}");
            }
            before = after;
        }
    }

    /// The fixture has format version 1, which every later release must read.
    #[test]
    fn apply_reads_version_1() {
        let record = include_bytes!("../../tests/store/record-1.bin");
        let mut file = vec![1; 3 * PAGE_BYTES];
        let term = apply(record, &mut file).unwrap();
        assert_eq!((term.number, term.holder.pid), (3, 7));
        assert_eq!(term.holder.host.as_deref(), Some("laptop"));
        let expected = [[1; PAGE_BYTES], [7; PAGE_BYTES], [1; PAGE_BYTES]].concat();
        assert!(file == expected);
    }

    #[test]
    fn apply_refuses_damaged_foreign_and_newer_records() {
        let (before, after) = (vec![1; 3 * PAGE_BYTES], vec![2; 3 * PAGE_BYTES]);
        let good = encode(&term(), Some(&before), &after);
        let text = String::from_utf8_lossy(&good).into_owned();
        let line = text.lines().next().unwrap().to_owned();
        let changed = |from: &str, to: &str| {
            let line = line.replace(from, to).into_bytes();
            [
                &line[..],
                &good[good.iter().position(|b| *b == b'\n').unwrap()..],
            ]
            .concat()
        };
        for (record, expected) in [
            (good[..good.len() - 9].to_vec(), ""),
            (b"{}".to_vec(), "incomplete"),
            (b"{}\n".to_vec(), "not a state record"),
            (changed("\"version\":1", "\"version\":2"), "newer release"),
            (changed("[0,1,2]", "[0,1,3]"), "a page is missing"),
            (changed("[0,1,2]", "[0,1]"), "checksum"),
        ] {
            let error = apply(&record, &mut before.clone()).unwrap_err();
            assert!(error.to_string().contains(expected), "{expected}: {error}");
        }
        let other = vec![9; 4 * PAGE_BYTES];
        let small = encode(&term(), Some(&after), &other);
        assert!(
            apply(&small, &mut vec![3; PAGE_BYTES]).is_ok(),
            "all pages differ"
        );
    }
}
