//! Debounces a manifest file: `quorate run` loads a changed file only after it has stopped changing, because the first
//! lines of a manifest are often a valid manifest too.
//!
//! This module depends neither on the file's location nor on its format.

use quorate_manifest::time::{Span, Time};

/// The recent contents of one file.
#[derive(Debug, Clone)]
pub struct SettlingFile {
    /// The content that is currently in use.
    loaded: Option<Vec<u8>>,
    /// The last content that was read, and since when every read has returned it.
    last: Option<(Vec<u8>, Time)>,
}

impl SettlingFile {
    /// How long all reads must return the same content.
    pub const QUIET_PERIOD: Span = Span::from_secs(15);

    /// Starts tracking a file, given the content that is currently in use.
    #[must_use]
    pub fn new(loaded: Option<Vec<u8>>) -> Self {
        Self { loaded, last: None }
    }

    /// Records a read, with `None` for a failed one. Returns true once for each change, when the file should be loaded.
    pub fn is_settled(&mut self, now: Time, content: Option<Vec<u8>>) -> bool {
        let previous = self.last.take();
        let Some(content) = content else { return false };
        let same = previous.filter(|(last, _)| *last == content);
        let since = same.map_or(now, |(_, since)| since);
        self.last = Some((content.clone(), since));
        if now.since(since) < Self::QUIET_PERIOD || self.loaded.as_ref() == Some(&content) {
            return false;
        }
        self.loaded = Some(content);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads each content once a second for the given number of seconds. Returns what was loaded, and when.
    fn loads(contents: &[(Option<&str>, usize)]) -> Vec<(u64, String)> {
        let mut file = SettlingFile::new(Some(b"old".to_vec()));
        let reads = contents.iter();
        let reads = reads.flat_map(|(content, seconds)| std::iter::repeat_n(*content, *seconds));
        let taken = (0..).zip(reads).filter_map(|(second, content)| {
            let now = Time::ZERO + Span::from_secs(second);
            let is_settled = file.is_settled(now, content.map(Vec::from));
            is_settled.then(|| (second, content.unwrap().to_owned()))
        });
        taken.collect()
    }

    #[test]
    fn file_is_loaded_once_after_it_has_stopped_changing() {
        let (old, half, new) = (Some("old"), Some("ne"), Some("new"));
        assert_eq!(loads(&[(old, 60), (half, 14), (old, 60)]), []);
        assert_eq!(loads(&[(half, 7), (new, 60)]), [(22, "new".to_owned())]);
        let away = [(new, 10), (None, 20), (new, 60)];
        assert_eq!(loads(&away), [(45, "new".to_owned())]);
        let back = [(15, "new".to_owned()), (35, "old".to_owned())];
        assert_eq!(loads(&[(new, 20), (old, 20)]), back);
    }
}
