use super::*;
use std::fs;

const PAGE: usize = 4096;

/// A key and its value as etcd stores them. The value is `None` if it was deleted.
pub(crate) type Revision<'a> = (&'a str, Option<&'a str>);

fn message((name, value): Revision<'_>) -> Vec<u8> {
    let text = |tag: u8, text: &str| {
        let length = [text.len() as u8 | 0x80, (text.len() >> 7) as u8];
        [&[tag][..], &length, text.as_bytes()].concat()
    };
    let value = value.map(|value| text(0x2a, value));
    // Between the name and the value is the revision, as a varint.
    [text(0x0a, name), vec![0x10, 7], value.unwrap_or_default()].concat()
}

fn page(kind: u64, count: usize, rest: Vec<u8>) -> Vec<u8> {
    let mut page = vec![0; HEADER_BYTES];
    (page[8], page[10]) = (kind as u8, count as u8);
    page.extend(rest);
    page
}

fn leaf(entries: &[(&[u8], Vec<u8>)]) -> Vec<u8> {
    let (mut elements, mut data) = (Vec::<u8>::new(), Vec::<u8>::new());
    for (index, (key, value)) in entries.iter().enumerate() {
        let start = (entries.len() - index) * 16 + data.len();
        for number in [0, start, key.len(), value.len()] {
            elements.extend((number as u32).to_le_bytes());
        }
        data.extend_from_slice(key);
        data.extend_from_slice(value);
    }
    page(LEAF, entries.len(), [elements, data].concat())
}

fn revisions(all: &[Revision<'_>]) -> Vec<u8> {
    let entry = |one: &Revision<'_>| (&b"revision"[..], message(*one));
    leaf(&all.iter().map(entry).collect::<Vec<_>>())
}

fn branch(pages: &[u64]) -> Vec<u8> {
    let element = |page: &u64| [[0; 8], page.to_le_bytes()].concat();
    page(
        BRANCH,
        pages.len(),
        pages.iter().flat_map(element).collect(),
    )
}

/// The root is page 2. Only the last page may be longer than others.
fn database(after_root: &[Vec<u8>], bucket: Vec<u8>) -> Vec<u8> {
    let mut first = vec![0; HEADER_BYTES];
    for number in [MAGIC as u32, 2, PAGE as u32, 0, 2, 0] {
        first.extend(number.to_le_bytes());
    }
    let root = leaf(&[(&b"alarm"[..], vec![0; 32]), (&b"key"[..], bucket)]);
    let mut file = Vec::new();
    for mut page in [first, vec![0; HEADER_BYTES], root]
        .into_iter()
        .chain(after_root.to_vec())
    {
        page[12] = ((page.len() - 1) / PAGE) as u8;
        page.resize(page.len().next_multiple_of(PAGE), 0);
        file.extend(page);
    }
    file
}

/// A snapshot with a few values.
pub(crate) fn snapshot(all: &[Revision<'_>]) -> Vec<u8> {
    database(&[], [vec![0; HEADER_BYTES], revisions(all)].concat())
}

fn read(file: &[u8]) -> io::Result<Vec<String>> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("s.db");
    fs::write(&path, file).unwrap();
    needed_keys(&path).map(|keys| keys.into_iter().collect())
}

#[test]
fn only_the_last_revision_of_a_value_needs_its_key() {
    let long = format!("k8s:enc:secretbox:v1:key4:{}", "x".repeat(9_000));
    let old = revisions(&[
        ("a", Some("k8s:enc:secretbox:v1:key1:x")),
        ("b", Some("k8s:enc:secretbox:v1:key2:x")),
        ("c", Some("k8s:enc:secretbox:v1:key3:x")),
        ("d", Some("about k8s:enc:secretbox:v1:key5:x")),
    ]);
    let new = revisions(&[
        ("a", Some("in clear")),
        ("b", None),
        ("e", Some(long.as_str())),
    ]);
    let bucket = [3_u64.to_le_bytes(), [0; 8]].concat();
    // A free page still has its old content.
    let free = revisions(&[("f", Some("k8s:enc:secretbox:v1:key6:x"))]);
    let file = database(&[branch(&[4, 6]), old, free, new], bucket);
    assert_eq!(read(&file).unwrap(), ["key3", "key4"]);
}

#[test]
fn small_database_is_read() {
    let small = snapshot(&[("a", Some("k8s:enc:secretbox:v1:key1:x"))]);
    assert_eq!(read(&small).unwrap(), ["key1"]);
    assert_eq!(read(&snapshot(&[])).unwrap(), [""; 0]);
}

#[test]
fn damaged_database_is_an_error() {
    let bucket = [3_u64.to_le_bytes(), [0; 8]].concat();
    let cycle = database(&[branch(&[3, 3])], bucket.clone());
    let outside = database(&[branch(&[u64::MAX])], bucket.clone());
    let cut = &database(&[revisions(&[("a", None)])], bucket)[..3 * PAGE];
    for file in [&cycle[..], &outside, cut, &[7; 600], &[]] {
        assert!(read(file).is_err(), "{} bytes", file.len());
    }
}
